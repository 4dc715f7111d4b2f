//! The results as a Markdown table, printed row by row.

use ottla_harness::median;

use crate::{deployment::Product, machine::SATURATED_BELOW};

pub(crate) struct Report {
    has_kafka: bool,
    /// Each figure's name, and Ottla's value divided by Kafka's.
    pub(crate) ratios: Vec<(String, f64)>,
}

impl Report {
    pub(crate) fn begin(products: &[Product]) -> Report {
        let names: Vec<String> = products.iter().map(Product::name).collect();
        println!("| figure | {} | plain loop | ÷ Kafka | ÷ loop |", names.join(" | "));
        println!("|---|{}", "---:|".repeat(names.len() + 3));
        Report { has_kafka: matches!(products[0], Product::Kafka(_)), ratios: Vec::new() }
    }

    /// Prints a figure that only the builds of Ottla have.
    pub(crate) fn row_of_ottla(&self, name: &str, values: impl Iterator<Item = f64>) {
        let cells: Vec<String> =
            self.has_kafka.then(String::new).into_iter().chain(values.map(rounded)).collect();
        println!("| {name} | {} |  |  |  |", cells.join(" | "));
    }

    /// Prints a figure of each product that is no cost.
    pub(crate) fn row_without_ratio(&self, name: &str, values: impl Iterator<Item = f64>) {
        println!("| {name} | {} |  |  |  |", values.map(rounded).collect::<Vec<_>>().join(" | "));
    }

    /// Prints the figures of one load, and the share of the machine that it has left `idle`. If a product has saturated the
    /// machine, its cells say so and the rows have no ratio.
    pub(crate) fn rows_with_idle<'a>(
        &mut self,
        load: &str,
        rows: impl Iterator<Item = (&'a str, Vec<Vec<f64>>)>,
        idle: Vec<Vec<f64>>,
    ) {
        let idle: Vec<f64> = idle.into_iter().map(|mut shares| median(&mut shares)).collect();
        for (figure, results) in rows {
            if idle.iter().all(|share| SATURATED_BELOW <= *share) {
                self.row(&format!("{load}: {figure}"), results, Vec::new());
                continue;
            }
            let cell = |(mut values, share): (Vec<f64>, &f64)| {
                rounded(median(&mut values)) + if *share < SATURATED_BELOW { " (saturated)" } else { "" }
            };
            let cells: Vec<String> = results.into_iter().zip(&idle).map(cell).collect();
            println!("| {load}: {figure} | {} |  |  |  |", cells.join(" | "));
        }
        self.row_without_ratio(
            &format!("{load}: idle % of the machine"),
            idle.iter().map(|share| 100.0 * share),
        );
    }

    /// Prints the medians of each product's results and of the plain loop's, which may have none.
    pub(crate) fn row(
        &mut self,
        name: &str,
        results: impl IntoIterator<Item = Vec<f64>>,
        mut plain: Vec<f64>,
    ) {
        let medians: Vec<f64> = results.into_iter().map(|mut values| median(&mut values)).collect();
        let ottla = medians[medians.len() - 1];
        let plain = (!plain.is_empty()).then(|| median(&mut plain));
        let to_kafka = self.has_kafka.then(|| ottla / medians[0]).filter(|ratio| ratio.is_normal());
        let cells = medians.into_iter().map(Some).chain([plain, to_kafka, plain.map(|plain| ottla / plain)]);
        let cells: Vec<String> = cells.map(|cell| cell.map(rounded).unwrap_or_default()).collect();
        println!("| {name} | {} |", cells.join(" | "));
        self.ratios.extend(to_kafka.map(|ratio| (name.to_owned(), ratio)));
    }
}

pub(crate) fn rounded(value: f64) -> String {
    if value.is_infinite() {
        return "timed out".into();
    }
    let decimals = [100.0, 10.0, 0.1].into_iter().filter(|bound| value < *bound).count();
    format!("{value:.decimals$}")
}

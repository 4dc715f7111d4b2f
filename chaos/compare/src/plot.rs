//! The ratios to Kafka as a bar chart.

use crate::report::rounded;

const LABEL_WIDTH: f64 = 430.0;
const BAR_WIDTH_MAX: f64 = 320.0;
const ROW_HEIGHT: usize = 24;

/// Returns an SVG document with a grey bar for Kafka and a blue one for Ottla in each row.
pub(crate) fn bars(ratios: &[(String, f64)]) -> String {
    let unit = BAR_WIDTH_MAX / ratios.iter().map(|(_, ratio)| *ratio).fold(1.0, f64::max);
    let (width, height) = (LABEL_WIDTH + BAR_WIDTH_MAX + 70.0, (ratios.len() + 2) * ROW_HEIGHT);
    let mut svg = format!(
        "<svg xmlns='http://www.w3.org/2000/svg' width='{width}' height='{height}' font-family='sans-serif' font-size='12'>\n\
         <rect width='100%' height='100%' fill='white'/>\n\
         <text x='50%' y='22' text-anchor='middle' font-weight='bold'>Ottla (blue) relative to Apache Kafka (grey). Shorter is better.</text>\n"
    );
    for (row, (name, ratio)) in ratios.iter().enumerate() {
        let (top, length) = (38 + row * ROW_HEIGHT, ratio * unit);
        let (baseline, value) = (top + 13, rounded(*ratio));
        svg += &format!(
            "<text x='{LABEL_WIDTH}' dx='-8' y='{baseline}' text-anchor='end'>{name}</text>\n\
             <rect x='{LABEL_WIDTH}' y='{top}' width='{unit:.1}' height='18' fill='#e3e6ea'/>\n\
             <rect x='{LABEL_WIDTH}' y='{top}' width='{length:.1}' height='18' fill='#1f6feb'/>\n\
             <text x='{:.1}' y='{baseline}'>{value} ×</text>\n",
            LABEL_WIDTH + length + 6.0
        );
    }
    svg + "</svg>\n"
}

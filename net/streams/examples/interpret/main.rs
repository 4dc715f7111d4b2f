//! Runs topologies that are written as JSON in the test driver, so that `.ci/streams` can compare the output with that of Kafka
//! Streams. Each line of standard input is a test, and each line of standard output its result.

mod steps;

fn main() {
    for line in std::io::stdin().lines() {
        let test = serde_json::from_str(&line.expect("the input is text")).expect("each line is JSON");
        match steps::run(&test) {
            Ok(outputs) => println!("{}", serde_json::json!({ "outputs": outputs })),
            Err(error) => println!("{}", serde_json::json!({ "error": error.to_string() })),
        }
    }
}

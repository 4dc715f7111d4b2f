//! Counts the words of the topic `lines`, and writes each new count to `word-counts`.

use ottla_streams::{Builder, Client, Config, Streams};

#[tokio::main]
async fn main() -> ottla_streams::Result<()> {
    let builder = Builder::new();
    builder
        .stream::<(), String>("lines")
        .flat_map_values(|_, line| line.split_whitespace().map(str::to_lowercase).collect::<Vec<_>>())
        .key_by(|_, word| word.clone())
        .count("counts")
        .map_values(|_, count| count.to_string())
        .to("word-counts");
    let client = Client::to(&std::env::args().nth(1).unwrap_or("localhost:9092".into()))?;
    let streams = Streams::start(&builder.build()?, client, Config::new("word-count"))?;
    streams.run_until(tokio::signal::ctrl_c()).await
}

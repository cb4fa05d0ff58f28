//! Regenerates the tables and the chart of the README and the guide, without measuring.

fn main() -> anyhow::Result<()> {
    quoring_results::write_summaries()
}

//! Regenerates the tables of the README and the guide from the reports, without measuring.

fn main() -> anyhow::Result<()> {
    quoring_results::write_summaries()
}

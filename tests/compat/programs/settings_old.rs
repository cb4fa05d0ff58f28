//! The program `settings` with the last release.

mod settings;

use quoring_old as quoring;

/// The release encrypts nothing.
fn unencrypted_peers(_: quoring::Node<'_, quoring::service::ServicePlatform>) -> quoring::NodeSet {
    quoring::NodeSet::first(3)
}

fn main() {
    settings::main();
}

//! The program `settings` with the working tree.

mod settings;

use ::quoring;

fn unencrypted_peers(node: quoring::Node<'_, quoring::service::ServicePlatform>) -> quoring::NodeSet {
    node.transport().unencrypted_peers()
}

fn main() {
    settings::main();
}

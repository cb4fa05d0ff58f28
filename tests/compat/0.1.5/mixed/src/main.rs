//! Released nodes beside those of the working tree, with a typed state, in virtual time. The
//! versions exchange only messages and FRAM images.

include!("cluster.rs");

fn main() {
    println!("a rolling update");
    let mut cluster = Cluster::new(OLD, Generations::Free);
    cluster.install_on_all(NEW);

    println!("snapshots with a fingerprint, to a blank released node and from it");
    cluster.relay_through_released_node();

    println!("a rollback");
    cluster.install_on_all(OLD);

    println!("a rollback of a cluster that the working tree has started");
    Cluster::new(NEW, Generations::Free).install_on_all(OLD);
}

//! Released nodes beside those of the working tree, with a typed state, in virtual time. The
//! versions exchange only messages and FRAM images.

include!("cluster.rs");

fn main() {
    println!("a rolling update");
    let mut cluster = Cluster::new(OLD, Generations::Free);
    cluster.install_on_all(NEW);

    println!("a blank released node among three updated ones");
    cluster.relay_through_released_node();

    println!("a blank released node during an update");
    let mut cluster = Cluster::new(OLD, Generations::Free);
    cluster.restart(0, NEW);
    cluster.work();
    cluster.relay_through_released_node();

    println!("a blank released node in a cluster that the working tree has started");
    Cluster::new(NEW, Generations::Free).relay_through_released_node();

    println!("a blank updated node under a released leader");
    let mut cluster = Cluster::new(OLD, Generations::Free);
    cluster.replace(2, NEW);
    cluster.restart(2, NEW);
    cluster.work();

    println!("a rollback with `hold_generations`");
    let mut cluster = Cluster::new(OLD, Generations::Held);
    cluster.install_on_all(NEW);
    cluster.replace(1, NEW); // its snapshot is then a received one
    cluster.restart(1, OLD);
    cluster.install_on_all(OLD);

    println!("a rollback without `hold_generations`");
    let mut cluster = Cluster::new(NEW, Generations::Free);
    cluster.lead(0);
    cluster.nodes[1] = OLD(1, Some(cluster.nodes[1].image()), Generations::Free);
    // The released node refuses the fingerprint in its own flash.
    assert_eq!((0..500).try_for_each(|_| cluster.step()), Err("node 1: Halted(StateRefused)".into()));
    cluster.replace(1, OLD);
    cluster.work();
}

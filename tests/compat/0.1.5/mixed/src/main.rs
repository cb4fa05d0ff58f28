//! Released nodes and Rust controllers beside those of the working tree, with a typed state, in
//! virtual time. The versions exchange only messages and the images of their FRAM or flash.

include!("cluster.rs");

mod machine;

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

    println!("a rolling update of Rust controllers, and a released spare");
    let mut machine = machine::Machine::commission(machine::OLD);
    machine.install_on_all(machine::NEW);
    machine.lead_with_spare(machine::OLD, machine::NEW);

    println!("a rollback of Rust controllers that the working tree has commissioned, and an updated spare");
    let mut machine = machine::Machine::commission(machine::NEW);
    machine.install_on_all(machine::OLD);
    machine.lead_with_spare(machine::NEW, machine::OLD);
}

//! `Service` on `tokio`, and the example `settings`.

use std::future::pending;
use std::net::SocketAddr;

use quoring::Clock;
use quoring::client::Lost;
use quoring::clock::{OnBoard, system::SystemClock};
use quoring::service::{Service, ServiceConfig};
use quoring::store::file::{FileLog, FileSize};
use quoring::typed::{self, Replica, TypedState};
use quoring::{Application, ByteState, Response, RestoreError, SaveError, StateReader, StateWriter, Wait};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::*;

/// Its test runs here.
#[allow(dead_code)]
#[path = "../../examples/settings.rs"]
mod example;

type Counter = Service<ByteState<1>>;

const SMALL: FileSize = FileSize { page: 8192, log_pages: 32, snapshot_pages: 1 };

fn count(counter: &mut [u8; 1], command: &[u8]) -> Response {
    assert_ne!(command, b"panic");
    counter[0] += 1;
    Response::truncated(counter)
}

fn settings<const NODES: usize>(name: &str) -> [ServiceConfig; NODES] {
    let addresses: [SocketAddr; 4] = free_ports().map(|port| local(port).parse().unwrap());
    let folder = folder(name);
    let key = *b"a test's secret!";
    std::array::from_fn(|id| {
        let mut settings = ServiceConfig::new(node_id(id), &addresses[..NODES], folder.join(id.to_string()), key);
        settings.config.without_commissioning = true;
        settings
    })
}

async fn start(settings: ServiceConfig) -> io::Result<Counter> {
    Service::start(settings, ByteState::new([0], count)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_of_many_tasks_take_effect_once_also_after_their_session_has_ended() {
    let [settings] = settings("tasks");
    let service = start(settings).await.unwrap();
    for task in [(); 100].map(|()| tokio::spawn(async move { service.propose(&[0; 1300]).await })) {
        task.await.unwrap().unwrap();
    }
    for _ in 0..64 {
        service.node().session().await.unwrap();
    }
    assert_eq!(service.propose(b"add").await, Ok([101].into()));
    assert_eq!(service.read(|counter| counter.bytes).await.unwrap(), [101]);
}

#[derive(serde::Serialize, serde::Deserialize)]
struct Sum(u32);

impl TypedState for Sum {
    type Command = u32;
    type Reply = u32;

    fn apply(&mut self, more: u32) -> u32 {
        self.0 += more;
        self.0
    }

    fn version_of(more: &u32) -> u8 {
        (*more == 0).into()
    }
}

#[tokio::test]
async fn a_typed_state_gets_only_the_commands_that_it_knows() {
    let [settings] = settings("typed");
    let service = Service::start(settings, Replica::<_, 8>::new(Sum(1))).await.unwrap();
    assert_eq!(service.propose_typed(&300).await, Ok(301));
    assert_eq!(service.propose_typed(&0).await, Err(typed::Error::CommandTooNew { version: 1 }));
    assert_eq!(service.propose(&[1, 2]).await.map_err(typed::Error::from), Err(typed::Error::UnknownCommand));
    assert_eq!(service.read(|sum| sum.0).await.unwrap(), 301);
}

#[tokio::test]
async fn a_service_refuses_a_log_whose_commands_had_another_type() {
    #[derive(serde::Serialize, serde::Deserialize)]
    struct SignedSum(u32);

    impl TypedState for SignedSum {
        type Command = i32;
        type Reply = ();

        fn apply(&mut self, more: i32) {
            self.0 = self.0.saturating_add_signed(more);
        }
    }

    let ([old], [new]) = (settings("unsigned"), settings("signed"));
    let service = Service::start(old.clone(), Replica::<_, 8>::new(Sum(1))).await.unwrap();
    assert_eq!(service.propose_typed(&300).await, Ok(301));
    copy_log(&old.folder, &new.folder);
    let service = Service::start(new, Replica::<_, 8>::new(SignedSum(1))).await.unwrap();
    assert!(service.read(|sum| sum.0).await.is_err());
    assert_eq!(service.node().halted(), Some(quoring::Halt::CommandTypeChanged));
}

/// Sends `None` when the job that owns it is dropped.
struct Turn(UnboundedSender<Option<usize>>);

impl Drop for Turn {
    fn drop(&mut self) {
        _ = self.0.send(None);
    }
}

#[tokio::test]
async fn the_job_is_dropped_on_one_machine_and_begun_on_another() {
    let (sender, mut turns) = unbounded_channel();
    let mut services = Vec::new();
    for (id, settings) in settings::<3>("job").into_iter().enumerate() {
        let service = start(settings).await.unwrap();
        let sender = leak(sender.clone());
        let job = move |_| {
            let turn = Turn(sender.clone());
            async move {
                _ = turn.0.send(Some(id));
                pending::<()>().await;
                drop(turn);
            }
        };
        tokio::spawn(async move { service.run_exclusively(job).await });
        services.push(service);
    }
    let first = turns.recv().await.unwrap().unwrap();
    while services[first].node().status().leader == Some(node_id(first)) {
        services[first].hand_over().await;
    }
    let mut next = [turns.recv().await.unwrap(), turns.recv().await.unwrap()];
    next.sort_unstable();
    assert!(matches!(next, [None, Some(_)]), "{next:?}");
}

/// Asks for a job that ends at once, and waits until it has.
async fn run_once(service: Counter) {
    let ran = tokio::time::timeout(TIMEOUT, service.run_exclusively(|_| async {})).await;
    ran.expect("the machine gets the lease").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lease_leaves_a_machine_without_a_job_and_stays_where_a_job_has_ended() {
    let mut services = Vec::new();
    for settings in settings::<3>("lost-job") {
        services.push(start(settings).await.unwrap());
    }
    services[0].propose(b"add").await.unwrap();
    let leader = usize::from(await_some("a leader", || services[0].node().status().leader).get());
    let [first, second, third] = [0, 1, 2].map(|next| services[(leader + next) % 3]);

    // The leader has never asked for a job, and then the job panics.
    let panics = tokio::spawn(async move { second.run_exclusively(|_| async { panic!("as planned") }).await });
    assert!(tokio::time::timeout(TIMEOUT, panics).await.expect("the job begins").unwrap_err().is_panic());

    let (sender, mut begun) = unbounded_channel();
    let job = move |_| {
        _ = sender.send(());
        pending::<()>()
    };
    let aborted = tokio::spawn(async move { third.run_exclusively(job).await });
    tokio::time::timeout(TIMEOUT, begun.recv()).await.expect("the job begins");
    aborted.abort();
    run_once(first).await;

    let waited = tokio::time::timeout(Duration::from_secs(3), second.run_exclusively(|_| async {})).await;
    assert!(waited.is_err(), "the job is not begun anew");
}

#[tokio::test]
async fn no_call_hangs_after_the_application_has_panicked() {
    let [settings] = settings("panic");
    let service = start(settings.clone()).await.unwrap();
    assert_contains(&start(settings).await.unwrap_err().to_string(), &["node 0 cannot start: cannot listen at"]);
    assert_eq!(service.propose(b"panic").await, Err(Lost::Halted.into()));
    assert_contains(&service.stopped().await.to_string(), &["has panicked"]);
    assert_eq!(service.propose(b"add").await, Err(Lost::Halted.into()));
    assert!(service.read(|_| ()).await.is_err());
    assert!(service.run_exclusively(|_| pending::<()>()).await.is_err());
}

#[tokio::test]
async fn a_service_opens_a_log_with_the_bytes_or_with_the_text_of_its_machine_id() {
    for (name, claimed, opens) in [("bytes", "first\0", true), ("text", "first", true), ("else", "second", false)] {
        let [mut settings] = settings(&format!("machine-{name}"));
        let original = settings.folder.with_extension("original");
        drop(<FileLog>::open(&original, settings.config.cluster, node_id(0), settings.size).unwrap());
        copy_log(&original, &settings.folder);
        // As 0.1.6 has written it.
        let board = OnBoard::new(SystemClock::new(), claimed.as_bytes(), 0).board();
        fs::write(settings.folder.join("board"), board.to_le_bytes()).unwrap();
        settings.machine_id = Some("first\0".into());
        assert_eq!(start(settings).await.is_ok(), opens, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_whose_state_differs_stops() {
    let mut services = Vec::new();
    for (mut settings, initial) in settings::<3>("diverged").into_iter().zip([0, 0, 1]) {
        settings.size = SMALL;
        services.push(Service::start(settings, ByteState::new([initial], count)).await.unwrap());
    }
    services[0].propose(b"add").await.unwrap();
    let stopped = tokio::time::timeout(2 * TIMEOUT, services[2].stopped()).await.unwrap();
    assert_contains(&stopped.to_string(), &["differs from that of most nodes"]);
}

/// Runs a new cluster until all its nodes have a command, and returns their folders.
async fn used_folders(name: &str) -> Vec<PathBuf> {
    let mut services = Vec::new();
    for mut settings in settings::<3>(name) {
        settings.size = SMALL;
        services.push((settings.folder.clone(), start(settings).await.unwrap()));
    }
    for (_, service) in &services {
        service.propose(b"add").await.unwrap();
    }
    services.into_iter().map(|(folder, _)| folder).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_with_the_folder_of_another_cluster_says_so() {
    let (own, other) = tokio::join!(used_folders("own"), used_folders("other"));
    let mut services = Vec::new();
    for (mut settings, original) in settings::<3>("mixed").into_iter().zip([&own[0], &own[1], &other[2]]) {
        settings.size = SMALL;
        copy_log(original, &settings.folder);
        services.push(start(settings).await.unwrap());
    }
    services[0].propose(b"add").await.unwrap();
    let is_named = |wait: &Wait| matches!(wait, Wait::OtherCluster { .. });
    let wait = await_some("the cause", || services[2].node().waits_for().filter(is_named));
    assert_contains(&wait.to_string(), &["another cluster"]);
}

/// Nothing is sent to the other address, because the node could not open its log either.
#[tokio::test]
async fn a_service_refuses_a_loopback_address_among_other_machines() {
    let [mut settings, _] = settings("loopback");
    fs::write(&settings.folder, "no folder").unwrap();
    settings.addresses[1] = "203.0.113.1:7200".parse().unwrap();
    assert_contains(&start(settings).await.unwrap_err().to_string(), &["loopback", "/etc/hosts"]);
}

/// Collects all commands, until an empty one removes them.
struct Backlog(Vec<u8>);

impl Application for Backlog {
    fn apply(&mut self, command: &[u8]) -> Response {
        match command {
            [] => self.0.clear(),
            _ => self.0.extend(command),
        }
        b"done".into()
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&self.0).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        self.0 = snapshot.read_rest().await?;
        Ok(())
    }
}

#[tokio::test]
async fn a_state_that_has_outgrown_its_snapshots_can_be_made_smaller() {
    let [mut settings] = settings("backlog");
    settings.size = SMALL;
    settings.config.snapshot_after = 10;
    let service = Service::start(settings, Backlog(Vec::new())).await.unwrap();
    for (command, is_too_large) in [(&[1; 1000][..], true), (&[], false)] {
        for _ in 0..30 {
            service.propose(command).await.unwrap();
        }
        let wait = service.node().waits_for();
        assert_eq!(wait == Some(Wait::SmallerState), is_too_large, "{wait:?}");
    }
}

/// An application whose `restore` fails this many times.
struct Failing(u32);

impl Application for Failing {
    fn apply(&mut self, _: &[u8]) -> Response {
        Response::EMPTY
    }

    async fn save(&self, _: &mut impl StateWriter) -> Result<(), SaveError> {
        Ok(())
    }

    async fn restore(&mut self, _: &mut impl StateReader) -> Result<(), RestoreError> {
        let Some(failures) = self.0.checked_sub(1) else { return Ok(()) };
        self.0 = failures;
        Err(RestoreError::TooShort)
    }
}

#[tokio::test]
async fn a_service_retries_a_failed_restore_and_stops_if_that_does_not_help() {
    let small = |name| {
        settings(name).map(|mut settings: ServiceConfig| {
            settings.size = SMALL;
            settings.config.snapshot_after = 10;
            settings
        })
    };
    let [original] = small("saved");
    let service = Service::start(original.clone(), Failing(0)).await.unwrap();
    while service.node().status().snapshot.0 == 0 {
        service.propose(b"add").await.unwrap();
    }
    let restart = async |name, failures| {
        let [settings] = small(name);
        copy_log(&original.folder, &settings.folder);
        Service::start(settings, Failing(failures)).await.unwrap()
    };
    restart("retried", 3).await.propose(b"add").await.unwrap();
    assert_contains(&restart("refused", u32::MAX).await.stopped().await.to_string(), &["refused a snapshot"]);
}

#[test]
fn the_job_of_the_example_goes_on_with_its_settings_after_a_crash() {
    let folder = folder("settings");
    fs::write(folder.join("secret"), "a test's secret!").unwrap();
    let addresses = free_ports().map(local)[..3].join(",");
    let start = |id| {
        let mut node =
            Process::start(example("settings", &[id, &addresses, "commission", "interval=5"]).current_dir(&folder));
        (lines_of(node.0.stdout.take()), node)
    };
    let mut nodes = Vec::from(["0", "1", "2"].map(start));
    nodes.iter().for_each(|(lines, _)| assert_eq!(lines.recv_timeout(TIMEOUT).unwrap(), "interval=5: done"));
    for _ in 0..2 {
        let report = Ok(r#"the job runs here, with {"interval": "5"}"#.into());
        nodes.remove(await_some("the job", || nodes.iter().position(|(lines, _)| lines.try_recv() == report)));
    }
}

//! Tests of the pages and traces that show a run or a log.

use std::collections::{HashMap, HashSet};
use std::process::Command;

use serde_json::{Value, json};

use super::common::{Expected, has, items, path, quoring, read, write};

/// Runs a command that writes a page, which must not need anything else. Returns it and its data.
fn page(command: &str) -> (String, Value) {
    quoring(format!("{command} page.html")).text(0);
    let page = String::from_utf8(read("page.html")).unwrap();
    for outside in ["http:", "https:", "src=", "href=", "@import", "url("] {
        assert!(!page.contains(outside), "the page refers to {outside}");
    }
    assert!(!page.contains("/* script */") && !page.contains("/* style */"));
    let (_, rest) = page.split_once(r#"<script type="application/json" id="data">"#).unwrap();
    let data = serde_json::from_str(rest.split_once("</script>").unwrap().0).unwrap();
    (page, data)
}

/// Returns the events of this kind in the data of a timeline, without their kind.
fn events<'d>(data: &'d Value, kind: &str) -> Vec<&'d [Value]> {
    let events = items(&data["events"]).map(|event| event.as_array().unwrap().as_slice());
    events.filter(|event| event[0] == kind).map(|event| &event[1..]).collect()
}

#[test]
fn a_timeline_shows_states_messages_and_faults_in_the_order_of_time() {
    let (_, data) = page("replay --seed 4 --nodes 3 --entries 200 --faults crash --witness none --timeline");
    has(&data, json!({ "nodes": 3, "isClean": true }));
    assert!(items(&data["events"]).is_sorted_by_key(|event| event[1].as_u64().unwrap()));

    let states = events(&data, "state");
    assert!(states.iter().any(|state| state[2] == "leader") && states.iter().any(|state| state[2] == "off"));
    for state in &states {
        let [accepted, flushed, committed, applied] = [4, 5, 6, 7].map(|place| state[place].as_u64().unwrap());
        assert!(accepted >= flushed && committed >= applied, "{state:?}");
    }
    for node in 0..3 {
        let last = states.iter().rfind(|state| state[1] == node).unwrap();
        assert!(last[7].as_u64() >= Some(200), "every node has applied all commands: {last:?}");
    }

    let messages = events(&data, "frame");
    assert!(messages.len() > 200);
    for message in &messages {
        let is_known = message[5].is_null() || message[5].as_u64() > message[0].as_u64();
        assert!(is_known && message[1] != message[2], "{message:?}");
    }
    assert!(messages.iter().any(|message| message[6] == "not received"), "a node without power receives nothing");
    assert!(events(&data, "note").iter().any(|note| note[2] == "fault"));
}

/// Runs the first part of the page's script, which needs no browser, and returns the value of an
/// expression. Checks the syntax of the rest.
fn evaluate(page: &str, data: &Value, expression: &str) -> Value {
    let (_, script) = page.rsplit_once("<script>").unwrap();
    let (model, drawing) = script.rsplit_once("</script>").unwrap().0.split_once("// Draws the run").unwrap();
    let browser = "const matchMedia = () => ({ matches: false });
        const document = { getElementById: () => ({ textContent: require('fs').readFileSync('run.json') }) };";
    let result = &format!("console.log(JSON.stringify({expression}));");
    write("run.json", data.to_string());
    write("model.js", [browser, model, result].concat());
    write("all.js", [browser, model, "//", drawing].concat());
    let node = |arguments: &[&str]| Command::new("node").args(arguments).current_dir(path("")).output();
    let output = node(&["model.js"]).expect("node is missing: run .ci/setup");
    assert!(node(&["--check", "all.js"]).unwrap().status.success());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
}

#[test]
#[ignore = "needs Node.js"]
fn a_timeline_shows_a_driver_only_while_it_leads_and_a_gap_after_each_loss_of_power() {
    let run =
        |seed| page(&format!("replay --seed {seed} --nodes 3 --entries 200 --faults leader --witness none --timeline"));
    let has_leases = |data: &Value| events(data, "note").iter().any(|note| note[2] == "output lease");
    let (page, data) = (1..20).map(run).find(|(_, data)| has_leases(data)).expect("a run with leases");
    let found = evaluate(&page, &data, "{ drives, reigns, gaps, overlaps }");
    for drive in items(&found["drives"]) {
        let reign = items(&found["reigns"]).find(|reign| reign["term"] == drive["term"]).unwrap();
        assert_eq!(drive["node"], reign["node"]);
        assert!([&reign["from"], &drive["from"], &drive["to"], &reign["to"]].map(Value::as_u64).is_sorted(), "{found}");
    }
    let drives = items(&found["drives"]).count();
    assert!(drives > 2, "{found}");
    assert!(items(&found["gaps"]).count() >= drives - 1, "{found}");
    assert_eq!(found["overlaps"], json!([]));

    let lease = |time: u64, node: usize, text: &str| json!(["note", time, node, "output lease", text]);
    let leases = [lease(10, 0, "50 us left"), lease(40, 1, "50 us left"), lease(80, 1, "0 us left")];
    let overlaps = evaluate(&page, &json!({ "nodes": 2, "events": leases }), "overlaps");
    assert_eq!(overlaps, json!([{ "from": 40, "to": 60 }]));
}

#[test]
#[ignore = "needs Node.js"]
fn the_script_of_a_timeline_finds_the_leaders_and_the_losses_of_power() {
    let (page, data) = page("replay --seed 4 --nodes 3 --entries 200 --faults leader --witness none --timeline");
    let found = evaluate(&page, &data, "[reigns.map(it => [it.node, it.term]), story.map(it => it.text)]");
    let leads = events(&data, "state").into_iter().filter(|state| state[2] == "leader");
    let mut leaders: Vec<Value> = leads.map(|state| json!([state[1], state[3]])).collect();
    leaders.dedup();
    assert!(leaders.len() > 2 && found[0] == json!(leaders), "{found}");
    let story = found[1].as_array().unwrap();
    let count = |what: &str| story.iter().filter(|text| text.as_str().unwrap().contains(what)).count();
    assert!(count(" leads term ") > 2 && count(" is off for ") >= count(" leads term ") - 1, "{story:?}");
}

/// A leader that is cut off still leads for a moment after its successor was elected.
#[test]
#[ignore = "needs Node.js"]
fn no_node_leads_in_a_time_that_a_timeline_counts_as_without_a_leader() {
    for seed in 1..=8 {
        let (page, data) = page(&format!("replay --seed {seed} --nodes 3 --entries 100 --faults net --timeline"));
        let led = "vacancies.filter(gap => reigns.some(reign => reign.from < gap.to && gap.from < reign.to))";
        assert_eq!(evaluate(&page, &data, led), json!([]), "seed {seed}");
    }
}

#[test]
fn the_arrows_of_a_perfetto_trace_begin_and_end_and_the_roles_of_a_node_follow_each_other() {
    quoring("replay --seed 4 --nodes 3 --entries 100 --faults crash --perfetto run.json").text(0);
    let trace: Value = serde_json::from_slice(&read("run.json")).unwrap();
    let events = trace["traceEvents"].as_array().unwrap();
    let [sent, received]: [HashSet<&Value>; 2] = ["flow_out", "flow_in"]
        .map(|end| events.iter().filter(|event| event[end] == true).map(|event| &event["bind_id"]).collect());
    assert!(received.len() > 100 && received.is_subset(&sent));

    let names = events.iter().filter(|event| event["ph"] == "M" && event["name"] == "thread_name");
    let tracks: HashSet<_> = names.map(|event| (&event["pid"], &event["tid"])).collect();
    let mut ends = HashMap::new();
    for event in events.iter().filter(|event| event["ph"] == "X") {
        assert!(tracks.contains(&(&event["pid"], &event["tid"])), "a track without a name: {event}");
        if event["tid"] == 1 {
            let (start, length) = (event["ts"].as_u64().unwrap(), event["dur"].as_u64().unwrap());
            let before = ends.insert(event["pid"].as_u64(), start + length);
            assert!(before.is_none_or(|before| before <= start), "{event}");
        }
    }
    assert_eq!(ends.len(), 3);
}

#[test]
fn the_page_of_a_log_comes_from_the_flash_of_a_simulated_node() {
    quoring("replay --seed 39 --nodes 3 --entries 200 --faults none --images flash").text(0);
    let (_, data) = page("inspect flash/node-1.bin --html");
    has(&data, json!({ "medium": { "node": 1 }, "can_start": true }));
    assert!(data["pages"].as_array().unwrap().iter().any(|page| page["items"][0]["records"][0]["use"].is_string()));
}

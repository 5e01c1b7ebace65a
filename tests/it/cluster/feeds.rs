//! A feed is sent by one node, and goes on by another one when that node dies.

use super::fleet::Fleet;
use crate::feeds::{all_arrive, feed, playbook, webhook};
use crate::harness::{Answer, Gateway, Node, rapport, until};

#[test]
#[ignore = "needs cql"]
fn every_fact_arrives_in_order_though_the_node_that_sends_dies_twice() {
    let mut fleet = Fleet::of(&["n1", "n2", "n3"]);
    let gateway = Gateway::new();
    let dir = playbook(fleet.home(0).path(), &webhook(&gateway));
    let dir = dir.to_str().expect("a path");
    rapport(&["playbook", "apply", dir, "--no-preflight", "--server", fleet.node(0).server()]).done();
    let sender = |fleet: &Fleet| {
        until("all nodes to agree who sends", || {
            let named: Vec<String> = fleet
                .running()
                .map(|node: &Node| feed(node)["node"].as_str().unwrap_or_default().to_owned())
                .collect();
            let agree = !named[0].is_empty() && named.iter().all(|name| *name == named[0]);
            agree.then(|| fleet.place(&named[0]))
        })
    };
    for round in 0..2 {
        let first = sender(&fleet);
        for number in 0..12 {
            fleet.node(number % 3).client().grant(&format!("c{round}-{number}"));
        }
        gateway.answers(Answer::Hold);
        fleet.node(first).client().grant(&format!("ann{round}"));
        until("a post that hangs", || (gateway.held() > 0).then_some(()));
        fleet.take(first).kill();
        gateway.answers(Answer::Status(200));
        until("another node to send", || (sender(&fleet) != first).then_some(()));
        fleet.settle();
        fleet.running().next().expect("one of two").client().grant(&format!("bob{round}"));
        fleet.start(first);
        fleet.settle();
    }
    assert_eq!(all_arrive(&gateway, fleet.node(0)).len(), 56);
}

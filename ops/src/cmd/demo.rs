//! `rapport demo`: a node or a cluster ([`nodes`]) in this process, with a simulated history that ends now.
//!
//! The node starts with its clock in the past. Simulated customers ([`subscribers`], [`events`], [`behaviour`]) use its HTTP API day
//! by day ([`history`]) until that clock has reached the system's. Then they go on [`living`]. Every figure in the console is
//! counted by the node itself.

mod world;
mod playbook;
mod trees;
mod interests;
mod partners;
mod subscribers;
mod attributes;
mod tastes;
mod purchases;
mod events;
mod behaviour;
mod nodes;
mod terminal;
mod phone;
mod gateway;
mod channels;
mod calls;
mod player;
mod campaigns;
mod progress;
mod history;
mod saved;
mod living;
mod learning;
mod truth;
mod report;
mod tour;

use crate::client::{Client, Credentials, Secret};
use crate::clock::now;
use crate::error::{Failure, file_failure};
use crate::interrupt::Interrupt;
use crate::output::{format_count, print, print_status};
use ::playbook::base::customer_id::CustomerId;
use ::playbook::base::timestamp::DAY_MS;
use ::playbook::{Playbook, Timestamp};
use calls::Calls;
use clap::Args;
use gateway::Gateway;
use history::{GroundTruth, History};
use living::Living;
use node::{EmbeddedOptions, Embedding, Environment, NodeOptions, TestClock};
use nodes::{NODES_MAX, Nodes};
use progress::Progress;
use saved::Saved;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Once};
use std::thread;
use truth::Findings;
use world::{Settings, World};

const BANNER: &str = "Demo: all customers and results are simulated.";
/// The period that "Needs attention" covers. Its few orders are all fulfilled, because one in a handful would count as an outage.
const ATTENTION_MS: i64 = 8 * DAY_MS;
/// The messages and orders per customer that the gateway holds: more than a round of the history sends.
const UNREAD_PER_CUSTOMER_MAX: usize = 8;
/// Kept small, because the node reads the timers of every shard after each clock jump.
const SHARD_COUNT: u32 = 8;
/// The simulation saturates the node, and on a slow machine it should wait rather than fail.
const DEADLINE_MS: u64 = 25_000;

/// `rapport demo`.
#[derive(Debug, Args)]
pub struct DemoArgs {
    /// How many customers to simulate
    #[arg(long, default_value_t = 3_000, value_parser = clap::value_parser!(u32).range(200..=5_000_000))]
    pub customers: u32,
    /// How many days of history to simulate before today
    #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=365))]
    pub days: u32,
    /// How many offers the partners supply, beside the operator's own
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u32).range(..=i64::from(partners::OFFERS_MAX)))]
    pub offers: u32,
    /// Make each purchase and response follow a random customer's tastes, so that there is nothing personal to learn
    #[arg(long, hide = true)]
    pub shuffle_tastes: bool,
    /// The same seed simulates the same customers
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// How many nodes to run; two or more form a cluster in this process, on consecutive ports
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=i64::from(NODES_MAX)))]
    pub nodes: u8,
    /// Address to listen on
    #[arg(long, default_value = "127.0.0.1:8080", value_name = "HOST:PORT")]
    pub http: String,
    /// Stop after the summary instead of serving until Ctrl-C
    #[arg(long)]
    pub exit: bool,
    /// Let the customers stop when the history ends, so that no figure changes by itself
    #[arg(long)]
    pub still: bool,
    /// Append the living customers' acknowledged events to this file
    #[arg(long, hide = true, value_name = "FILE")]
    pub acknowledged: Option<PathBuf>,
    /// Keep the data in this directory, or resume the demo that it already holds; by default a temporary directory
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

/// A demo whose nodes are running.
struct Demo<'a> {
    args: &'a DemoArgs,
    data_dir: &'a Path,
    token_file: Option<&'a Path>,
    nodes: &'a Nodes,
    client: &'a Client,
    calls: &'a Calls<'a>,
    /// The history's clock, which a directory with data does not use.
    clock: &'a TestClock,
    embedding: &'a Embedding,
    interrupt: &'a Interrupt,
}

/// Simulates the history, prints a summary, and serves until Ctrl-C.
pub fn run(args: &DemoArgs) -> Result<(), Failure> {
    let interrupt = Interrupt::listen()?;
    let (_temporary, data_dir) = data_dir(args)?;
    let embedding = Embedding::default();
    let erasures = embedding.watch_erasures();

    // A store's clock never goes back, so a history can be played only into a new one.
    let is_new = !data_dir.join("store.db").exists();
    let simulated = TestClock::at(Timestamp::MAX);
    let simulation = if is_new {
        let simulation = Simulation::new(args)?;
        simulated.set(simulation.world.start());
        Ok(simulation)
    } else {
        Simulation::read(&data_dir)
    };

    let simulated_now = simulated.clock();
    let system_now = Environment::system().clock;
    let environment = Environment {
        clock: Arc::new(move || simulated_now().min(system_now())),
        embedding: embedding.clone(),
        embedded: if is_new { history_store() } else { EmbeddedOptions::default() },
        ..Environment::system()
    };
    // A node that is reachable from other machines requires a token.
    let token_file = (!is_loopback(&args.http)).then(|| data_dir.join("admin-token"));
    let options = NodeOptions {
        data_dir: data_dir.clone(),
        http: args.http.clone(),
        links_url: Some(format!("http://{}", args.http)),
        log: "error".to_owned(),
        admin_token_file: token_file.clone(),
        shard_count: SHARD_COUNT,
        deadline_ms: DEADLINE_MS,
        console_banner: Some(BANNER.to_owned()),
        ..NodeOptions::default()
    };
    let nodes = Nodes::start(args.nodes, options, environment)?;

    let result = connect(&nodes, token_file.as_deref()).and_then(|client| {
        let addresses = || nodes.addresses();
        let demo = Demo {
            args,
            data_dir: &data_dir,
            token_file: token_file.as_deref(),
            nodes: &nodes,
            client: &client,
            calls: &Calls::new(&client, &addresses, &interrupt),
            clock: &simulated,
            embedding: &embedding,
            interrupt: &interrupt,
        };
        if is_new { demo.play(simulation?, erasures) } else { demo.resume(simulation, erasures) }
    });
    nodes.stop()?;
    result
}

/// The simulated side of the demo.
struct Simulation {
    saved: Saved,
    world: World,
    gateway: Gateway,
}

impl Simulation {
    fn new(args: &DemoArgs) -> Result<Simulation, Failure> {
        Simulation::from_saved(Saved {
            settings: Settings {
                seed: args.seed,
                customers: args.customers,
                days: args.days,
                offers: args.offers,
                is_shuffled: args.shuffle_tastes,
            },
            end: now(),
            is_complete: false,
            gateway: None,
            contracts: BTreeMap::new(),
        })
    }

    fn read(data_dir: &Path) -> Result<Simulation, Failure> {
        let missing = || Failure::Failed("it was made by an older demo, or by a node".to_owned());
        Simulation::from_saved(Saved::read(data_dir)?.ok_or_else(missing)?)
    }

    fn from_saved(saved: Saved) -> Result<Simulation, Failure> {
        let world = World::new(saved.settings, saved.end)?;
        let capacity = world.customers as usize * UNREAD_PER_CUSTOMER_MAX;
        let gateway = Gateway::start(saved.gateway, capacity, world.end.plus_ms(-ATTENTION_MS))
            .map_err(|error| Failure::Failed(format!("can't start the simulated gateway: {error}")))?;
        Ok(Simulation { saved, world, gateway })
    }
}

impl Demo<'_> {
    /// Plays the history into a new directory, and serves it.
    fn play(&self, simulation: Simulation, erasures: Receiver<CustomerId>) -> Result<(), Failure> {
        let Demo { client, calls, clock, nodes, embedding, interrupt, .. } = *self;
        let Simulation { mut saved, world, gateway } = simulation;
        saved.gateway = Some(gateway.address);
        saved.write(self.data_dir)?;
        playbook::publish(client, &world, saved.gateway)?;
        nodes.wait_for_playbook().map_err(Failure::Failed)?;
        print(&format_args!(
            "Simulating {} days of {} customers, which you can watch. {}",
            world.days,
            format_count(world.customers.into()),
            report::address_message(client.server(), self.token_file)
        ));

        let active_playbook = || nodes.playbook();
        let mut living = self.living(saved, &world, &gateway, &active_playbook, erasures);
        let progress = Progress::new(&world, embedding);
        let announcement = Once::new();
        let history = History {
            world: &world,
            client,
            calls,
            gateway: &gateway,
            clock,
            nodes,
            progress: &progress,
            on_trained: &|| {
                self.offer_tour();
                announcement.call_once(|| {
                    progress.print("The first model is trained: take the tour on the console's Home page.");
                });
            },
            interrupt,
        };
        history.play(&mut living)?;

        let truth = GroundTruth {
            customers: &living.customers,
            declined_orders: gateway.declined(),
            refusals: calls.refusals(),
        };
        let summary = Findings::measure(client, &world, &truth).and_then(|findings| {
            tour::save(self.data_dir, &findings)?;
            report::summary(client, &world, &truth, &findings)
        });
        interrupt.check()?;

        // A visitor's changes may make any of these fail.
        let routed = self.route_channels(&mut living.saved, self.is_living().then_some(gateway.address));
        let submitted = playbook::submit_price_change(client).map_err(Failure::from);
        drop(progress);
        for (subject, result) in
            [("channels", routed), ("draft", submitted), ("summary", summary.map(|text| print(&text)))]
        {
            if let Err(failure) = result {
                print_status(&format_args!("warning: the demo could not complete its {subject}: {failure}"));
            }
        }

        for customer in &living.customers {
            living.saved.record(customer);
        }
        living.saved.is_complete = true;
        living.saved.write(self.data_dir)?;
        self.serve_living(living)
    }

    /// Serves a directory that has data, with living customers if it can.
    fn resume(
        &self,
        simulation: Result<Simulation, Failure>,
        erasures: Receiver<CustomerId>,
    ) -> Result<(), Failure> {
        let nodes = self.nodes;
        let directory = self.data_dir.display();
        let advice = "For a new history, name an empty directory.";
        let simulation = simulation.and_then(|simulation| self.reconnect(simulation));

        match simulation {
            Ok(Simulation { saved, world, gateway }) => {
                let state = if self.is_living() { "whose customers go on living" } else { "served as it is" };
                print_status(&format_args!(
                    "{directory} already holds a demo of {} customers with seed {}, {state}. {advice}",
                    format_count(world.customers.into()),
                    world.seed
                ));
                self.serve_living(self.living(saved, &world, &gateway, &|| nodes.playbook(), erasures))?;
            }
            Err(reason) => {
                print_status(&format_args!(
                    "{directory} already holds data, which is served as it is. Its customers can't go on living: {reason}. {advice}"
                ));
                self.serve();
            }
        }
        Ok(())
    }

    /// Points the channels where the flags require. Fails with the reason why the customers can't go on living.
    fn reconnect(&self, mut simulation: Simulation) -> Result<Simulation, Failure> {
        if !simulation.saved.is_complete {
            self.route_channels(&mut simulation.saved, None)?;
            return Err(Failure::Failed("its history was interrupted".to_owned()));
        }

        self.route_channels(&mut simulation.saved, self.is_living().then_some(simulation.gateway.address))?;
        Ok(simulation)
    }

    fn route_channels(&self, saved: &mut Saved, gateway: Option<SocketAddr>) -> Result<(), Failure> {
        if saved.gateway == gateway {
            return Ok(());
        }
        channels::switch(self.client, saved.gateway, gateway)?;
        saved.gateway = gateway;
        saved.write(self.data_dir)
    }

    fn is_living(&self) -> bool {
        !self.args.exit && !self.args.still
    }

    fn living<'a>(
        &'a self,
        saved: Saved,
        world: &'a World,
        gateway: &'a Gateway,
        active_playbook: &'a (dyn Fn() -> Option<Arc<Playbook>> + Sync),
        erasures: Receiver<CustomerId>,
    ) -> Living<'a> {
        // Without living customers, nobody would fulfil the visitor's orders.
        if self.is_living() {
            self.embedding.set_pages(Arc::clone(&gateway.phone) as _);
        }

        Living {
            world,
            customers: saved.restore_customers(world),
            calls: self.calls,
            gateway,
            active_playbook,
            erasures,
            saved,
            data_dir: self.data_dir,
            acknowledged_log: self.args.acknowledged.as_deref(),
            tick_count: 0,
        }
    }

    /// Serves, while the customers live unless a flag says otherwise.
    fn serve_living(&self, mut living: Living<'_>) -> Result<(), Failure> {
        let interrupt = self.interrupt;
        thread::scope(|scope| {
            if self.is_living() {
                scope.spawn(|| living.run(interrupt));
            }
            self.serve();
        });
        living.forget_erased()
    }

    /// Serves until Ctrl-C, or with `--exit` not at all.
    fn serve(&self) {
        if !self.args.exit {
            self.offer_tour();
            if self.nodes.playbook().is_some_and(|playbook| playbook.quiet_hours.is_empty()) {
                print(&"\nThe demo has no quiet hours, so your campaigns send at any time of day.");
            }
            terminal::introduction(self.nodes).inspect(|introduction| print(introduction));
            let address = report::address_message(self.client.server(), self.token_file);
            print(&format_args!("\nThe demo is ready. {address}\nPress Ctrl-C to stop."));
            terminal::serve(self.nodes, self.interrupt);
        }
    }

    /// The demo is worth serving without its tour.
    fn offer_tour(&self) {
        let Some(playbook) = self.nodes.playbook() else { return };
        match tour::build(self.data_dir, self.client, &playbook, self.embedding.pages().is_some()) {
            Ok(tour) => self.embedding.set_tour(tour),
            Err(error) => print_status(&format_args!("warning: the console offers no tour: {error}")),
        }
    }
}

/// The history rewrites the same pages many times. Without flushes, most of those writes never reach the disk.
fn history_store() -> EmbeddedOptions {
    EmbeddedOptions {
        is_durable: false,
        checkpoint_bytes: 8 << 20,
        wal_bytes_max: 32 << 20,
        idle_after_ms: 60_000,
        ..EmbeddedOptions::default()
    }
}

fn connect(nodes: &Nodes, token_file: Option<&Path>) -> Result<Client, Failure> {
    let read =
        |file: &Path| std::fs::read_to_string(file).map_err(|error| file_failure("read", file, &error));
    let token = token_file.map(read).transpose()?.map(|token| Secret::new(&token));
    let credentials = Credentials { token, ..Credentials::default() };
    let address = nodes.addresses().into_iter().next();
    let address = address.ok_or_else(|| Failure::Failed("no node is running".to_owned()))?;
    Ok(Client::with_credentials(&format!("http://{address}"), credentials))
}

fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// The named directory, or a temporary one that is removed when the first value is dropped.
fn data_dir(args: &DemoArgs) -> Result<(Option<tempfile::TempDir>, PathBuf), Failure> {
    if let Some(dir) = &args.data_dir {
        return Ok((None, dir.clone()));
    }
    let created = tempfile::Builder::new().prefix("rapport-demo-").tempdir();
    let dir = created.map_err(|error| file_failure("make a directory in", &std::env::temp_dir(), &error))?;
    let path = dir.path().to_owned();
    Ok((Some(dir), path))
}

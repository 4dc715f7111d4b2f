//! `ottla generate`: files that other programs read.

use clap::{Args, CommandFactory, Subcommand};
use clap_complete::Shell;
use clap_mangen::Man;
use serde_json::{Value, json};

use super::Failure;

/// Alert rules.
const ALERTS: &str = include_str!("alerts.yml");

/// A service of systemd.
const SERVICE: &str = include_str!("ottla.service");

#[derive(Args)]
pub(super) struct GenerateArguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Alert rules for Prometheus: `ottla generate alerts > ottla-alerts.yml`.
    Alerts,
    /// A Prometheus configuration that scrapes the nodes and loads the alert rules.
    Prometheus {
        /// The address at which Prometheus reaches a node's `ottla.http.listener`. Repeat for each node.
        #[arg(long = "node", value_name = "HOST:PORT", default_value = "127.0.0.1:9644")]
        nodes: Vec<String>,
    },
    /// A dashboard to import into Grafana.
    Grafana,
    /// A systemd unit: `ottla generate systemd > /etc/systemd/system/ottla.service`.
    Systemd,
    /// Shell completions: `source <(ottla generate completions bash)`.
    Completions {
        /// The shell.
        shell: Shell,
        /// Also completes the names of topics, groups and profiles, by asking the cluster.
        #[arg(long)]
        names: bool,
    },
    /// A man page: `ottla generate man > ottla.1`.
    Man {
        /// The command to document, such as `topic create`.
        command: Vec<String>,
    },
}

/// A panel's title, its unit, and its curves with their names. `JOB` stands for the cluster that is chosen.
type Panel = (&'static str, &'static str, &'static [(&'static str, &'static str)]);

const PANELS: [Panel; 16] = [
    (
        "Nodes",
        "short",
        &[
            ("sum(kafka_controller_kafkacontroller_activecontrollercount{JOB})", "active controllers (1)"),
            ("sum(up{JOB})", "up"),
            ("sum(1 - up{JOB})", "down"),
            ("sum(ottla_disk_full{JOB})", "with a full disk"),
        ],
    ),
    (
        "Unhealthy partitions (0)",
        "short",
        &[
            ("sum(kafka_controller_kafkacontroller_offlinepartitionscount{JOB})", "without a leader"),
            ("sum(kafka_server_replicamanager_underminisrpartitioncount{JOB})", "under min ISR"),
            ("sum(kafka_server_replicamanager_underreplicatedpartitions{JOB})", "replicas missing"),
            ("sum(ottla_partitions_offline{JOB})", "cannot be served"),
        ],
    ),
    (
        "Records in",
        "recps",
        &[(
            "sum by (topic) (rate(kafka_server_brokertopicmetrics_messagesin_total{JOB,topic!=\"\"}[$__rate_interval]))",
            "{{topic}}",
        )],
    ),
    (
        "Bytes",
        "Bps",
        &[
            (
                "sum(rate(kafka_server_brokertopicmetrics_bytesin_total{JOB,topic=\"\"}[$__rate_interval]))",
                "in",
            ),
            (
                "sum(rate(kafka_server_brokertopicmetrics_bytesout_total{JOB,topic=\"\"}[$__rate_interval]))",
                "out",
            ),
        ],
    ),
    (
        "Request latency, p99 (without Fetch, JoinGroup and SyncGroup)",
        "s",
        &[(
            "histogram_quantile(0.99, sum by (api, le) (rate(ottla_request_duration_seconds_bucket{JOB,api!~\"Fetch|JoinGroup|SyncGroup\"}[$__rate_interval])))",
            "{{api}}",
        )],
    ),
    (
        "Requests",
        "reqps",
        &[("sum by (api) (rate(ottla_request_duration_seconds_count{JOB}[$__rate_interval]))", "{{api}}")],
    ),
    (
        "Consumer lag in time",
        "s",
        &[("max by (consumergroup, topic) (ottla_group_lag_seconds{JOB})", "{{consumergroup}}: {{topic}}")],
    ),
    (
        "Consumer lag in records",
        "short",
        &[(
            "sum by (consumergroup, topic) (kafka_consumergroup_lag_sum{JOB})",
            "{{consumergroup}}: {{topic}}",
        )],
    ),
    (
        "Disk usage",
        "percentunit",
        &[("1 - ottla_disk_free_bytes{JOB} / ottla_disk_size_bytes{JOB}", "{{instance}}")],
    ),
    ("CPU usage", "short", &[("rate(process_cpu_seconds_total{JOB}[$__rate_interval])", "{{instance}}")]),
    (
        "Produce latency by phase, p99",
        "s",
        &[(
            "histogram_quantile(0.99, sum by (phase, le) (rate(ottla_request_phase_seconds_bucket{JOB,api=\"Produce\"}[$__rate_interval])))",
            "{{phase}}",
        )],
    ),
    (
        "Sync latency, p99",
        "s",
        &[(
            "histogram_quantile(0.99, rate(ottla_disk_sync_seconds_bucket{JOB}[$__rate_interval]))",
            "{{instance}}",
        )],
    ),
    (
        "Leader elections and ISR changes",
        "short",
        &[
            ("sum(increase(ottla_leader_elections_total{JOB}[$__rate_interval]))", "elections"),
            (
                "sum(increase(kafka_server_replicamanager_isrshrinks_total{JOB}[$__rate_interval]))",
                "ISR shrinks",
            ),
            (
                "sum(increase(kafka_server_replicamanager_isrexpands_total{JOB}[$__rate_interval]))",
                "ISR expansions",
            ),
        ],
    ),
    ("Longest time a task blocked a core", "s", &[("ottla_core_held_max_seconds{JOB}", "{{instance}}")]),
    ("Memory", "bytes", &[("process_resident_memory_bytes{JOB}", "{{instance}}")]),
    (
        "Connections",
        "short",
        &[(
            "sum by (instance, listener) (kafka_server_socket_server_metrics_connection_count{JOB})",
            "{{instance}} {{listener}}",
        )],
    ),
];

fn dashboard() -> Value {
    let panel = |(at, (title, unit, curves)): (usize, &Panel)| {
        let target = |(number, (query, name)): (usize, &(&str, &str))| {
            let letter = char::from(b'A' + number as u8).to_string();
            json!({"refId": letter, "expr": query.replace("JOB", "job=\"$job\""), "legendFormat": name, "datasource": {"uid": "${source}"}})
        };
        let targets: Vec<Value> = curves.iter().enumerate().map(target).collect();
        json!({
            "id": at + 1, "type": "timeseries", "title": title, "targets": targets,
            "datasource": {"type": "prometheus", "uid": "${source}"},
            "gridPos": {"h": 8, "w": 12, "x": 12 * (at % 2), "y": 8 * (at / 2)},
            "fieldConfig": {"defaults": {"unit": unit, "min": 0}, "overrides": []},
        })
    };
    let panels: Vec<Value> = PANELS.iter().enumerate().map(panel).collect();
    let source =
        json!({"name": "source", "type": "datasource", "query": "prometheus", "label": "Prometheus"});
    let job = json!({
        "name": "job", "type": "query", "label": "Cluster", "query": "label_values(ottla_partitions, job)",
        "datasource": {"type": "prometheus", "uid": "${source}"}, "refresh": 1,
    });
    json!({
        "uid": "ottla", "title": "Ottla", "schemaVersion": 39, "refresh": "10s", "editable": true,
        "description": "Ottla has no Java virtual machine, so there are no panels for one.",
        "time": {"from": "now-1h", "to": "now"}, "templating": {"list": [source, job]}, "panels": panels,
    })
}

fn prometheus(nodes: &[String]) -> String {
    let targets: Vec<String> = nodes.iter().map(|node| json!(node).to_string()).collect();
    format!(
        "# A configuration for Prometheus, made by `ottla generate prometheus`.\n\
         global:\n  scrape_interval: 15s\n  evaluation_interval: 15s\n\
         rule_files:\n  - ottla-alerts.yml\n\
         scrape_configs:\n  - job_name: ottla\n    static_configs:\n      - targets: [{}]\n",
        targets.join(", ")
    )
}

fn manual(command: &[String]) -> Result<Vec<u8>, Failure> {
    let mut page = super::Arguments::command();
    page.build();
    for name in command {
        let found = page.find_subcommand(name).cloned();
        page = found.ok_or_else(|| format!("there is no command {name}: see `ottla --help`"))?;
    }
    let mut text = Vec::new();
    Man::new(page).render(&mut text)?;
    Ok(text)
}

/// The file that is asked for.
pub(super) fn text(arguments: &GenerateArguments) -> Result<Vec<u8>, Failure> {
    Ok(match &arguments.what {
        What::Alerts => ALERTS.into(),
        What::Prometheus { nodes } => prometheus(nodes).into(),
        What::Grafana => format!("{:#}\n", dashboard()).into(),
        What::Systemd => SERVICE.into(),
        What::Completions { shell, names: true } => {
            let (shells, mut text) = (clap_complete::env::Shells::builtins(), Vec::new());
            let completer = shells
                .completer(&shell.to_string())
                .ok_or("this shell cannot complete names: leave out --names")?;
            completer.write_registration(super::complete::VARIABLE, "ottla", "ottla", "ottla", &mut text)?;
            text
        }
        What::Completions { shell, names: false } => {
            let mut text = Vec::new();
            clap_complete::generate(*shell, &mut super::Arguments::command(), "ottla", &mut text);
            text
        }
        What::Man { command } => manual(command)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_of_the_alerts_parses() {
        let rules = String::from_iter(
            ALERTS.split_inclusive('\n').filter(|line| !line.trim_start().starts_with('#')),
        );
        for command in rules.split('`').skip(1).step_by(2) {
            let line = command.replace("{{ ", "").replace(" }}", "");
            assert!(line.starts_with("ottla "), "{command}");
            if let Err(error) = crate::cli::Arguments::command().try_get_matches_from(line.split(' ')) {
                panic!("{command}: {error}");
            }
        }
    }
}

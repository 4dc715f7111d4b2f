//! Changes. Each has a form, and a function that turns the form into a [`Plan`] without changing anything.
//!
//! Only this file runs plans, so the read-only mode, the confirmation and the audit apply to every change.

mod access;
mod cluster;
mod connectors;
mod groups;
mod schemas;
mod topics;

use std::time::Duration;

use futures_util::future::BoxFuture;
use ottla_client::Env;
use ottla_http::StatusCode;

use crate::{
    command::Command,
    failure::Failure,
    params::{CARRIED, CONFIRMED, Params},
    patience::within,
    view::{Field, Form, Notice, Page, Reply, Section, Table, Tone},
    visit::Visit,
};

const PLAN_WITHIN: Duration = Duration::from_secs(6);
const RUN_WITHIN: Duration = Duration::from_secs(12);
/// Brokers learn of a change a moment after the controller, and the next page may ask any of them.
const SPREADS_WITHIN: Duration = Duration::from_millis(250);

/// The page on which a change is entered.
struct Dialog {
    title: String,
    /// The label of its button.
    verb: &'static str,
    /// The label of the form's button, if a confirmation follows.
    first_verb: Option<&'static str>,
    /// Where the user has come from, and by default goes afterwards.
    back: String,
    /// Without fields, the change goes straight to its confirmation.
    fields: Vec<Field>,
}

impl Dialog {
    fn new(title: impl Into<String>, verb: &'static str, back: impl Into<String>) -> Dialog {
        Dialog { title: title.into(), verb, first_verb: None, back: back.into(), fields: Vec::new() }
    }

    fn reviewed(self) -> Dialog {
        Dialog { first_verb: Some("Review"), ..self }
    }

    fn fields(self, fields: impl IntoIterator<Item = Field>) -> Dialog {
        Dialog { fields: fields.into_iter().collect(), ..self }
    }
}

/// A change that has been checked, and not made.
struct Plan {
    /// The resource in the audit log, as in `Topic:orders`.
    resource: String,
    command: Command,
    /// What is reported afterwards.
    done: String,
    next: Option<String>,
    /// What the user has to confirm first. A bad tone means that something is destroyed.
    consequence: Option<(Tone, String)>,
    preview: Option<Table>,
    /// Parameters that the confirmation replaces, so that it does what the preview has shown.
    fixed: Vec<(&'static str, String)>,
    /// Makes the change, and may return a detail for the report.
    run: BoxFuture<'static, Result<String, Failure>>,
}

impl Plan {
    fn new<T, F: Into<Failure>>(
        resource: String,
        command: Command,
        done: impl Into<String>,
        run: impl Future<Output = Result<T, F>> + Send + 'static,
    ) -> Plan {
        let run = Box::pin(async { run.await.map(|_| String::new()).map_err(Into::into) });
        Plan::reporting(resource, command, done, run)
    }

    fn reporting(
        resource: String,
        command: Command,
        done: impl Into<String>,
        run: BoxFuture<'static, Result<String, Failure>>,
    ) -> Plan {
        Plan {
            resource,
            command,
            done: done.into(),
            next: None,
            consequence: None,
            preview: None,
            fixed: Vec::new(),
            run,
        }
    }

    fn then(self, next: impl Into<String>) -> Plan {
        Plan { next: Some(next.into()), ..self }
    }

    fn asks(self, consequence: impl Into<String>) -> Plan {
        Plan { consequence: Some((Tone::Warning, consequence.into())), ..self }
    }

    fn destroys(self, consequence: impl Into<String>) -> Plan {
        Plan { consequence: Some((Tone::Bad, consequence.into())), ..self }
    }
}

pub(crate) struct Change<E: Env> {
    section: Section,
    dialog: fn(&Params) -> Dialog,
    plan: for<'a> fn(&'a Visit<E>) -> BoxFuture<'a, Result<Plan, Failure>>,
}

macro_rules! changes {
    ($($route:literal => $section:ident, $dialog:path, $plan:path;)*) => {
        pub(crate) fn find<E: Env>(route: &str) -> Option<Change<E>> {
            match route {
                $($route => Some(Change { section: Section::$section, dialog: $dialog, plan: |visit| Box::pin($plan(visit)) }),)*
                _ => None,
            }
        }
    };
}

changes! {
    "create-topic" => Topics, topics::create_dialog, topics::create;
    "configure-topic" => Topics, topics::configure_dialog, topics::configure;
    "add-partitions" => Topics, topics::add_partitions_dialog, topics::add_partitions;
    "delete-topic" => Topics, topics::delete_dialog, topics::delete;
    "produce" => Topics, topics::produce_dialog, topics::produce;
    "reset-offsets" => Groups, groups::reset_dialog, groups::reset;
    "delete-group" => Groups, groups::delete_dialog, groups::delete;
    "configure-broker" => Cluster, cluster::configure_dialog, cluster::configure;
    "reassign" => Cluster, cluster::reassign_dialog, cluster::reassign;
    "cancel-reassignment" => Cluster, cluster::cancel_dialog, cluster::cancel;
    "elect-leaders" => Cluster, cluster::elect_dialog, cluster::elect;
    "abort-transaction" => Cluster, cluster::abort_dialog, cluster::abort;
    "abort-hanging" => Cluster, cluster::abort_dialog, cluster::abort_hanging;
    "register-schema" => Schemas, schemas::register_dialog, schemas::register;
    "set-compatibility" => Schemas, schemas::compatibility_dialog, schemas::set_compatibility;
    "delete-subject" => Schemas, schemas::delete_dialog, schemas::delete;
    "create-connector" => Connectors, connectors::create_dialog, connectors::create;
    "pause-connector" => Connectors, connectors::pause_dialog, connectors::pause;
    "resume-connector" => Connectors, connectors::resume_dialog, connectors::resume;
    "restart-connector" => Connectors, connectors::restart_dialog, connectors::restart;
    "delete-connector" => Connectors, connectors::delete_dialog, connectors::delete;
    "create-user" => Access, access::create_user_dialog, access::create_user;
    "set-password" => Access, access::password_dialog, access::set_password;
    "delete-user" => Access, access::delete_user_dialog, access::delete_user;
    "create-acl" => Access, access::create_acl_dialog, access::create_acl;
    "delete-acl" => Access, access::delete_acl_dialog, access::delete_acl;
    "set-quota" => Access, access::set_quota_dialog, access::set_quota;
    "delete-quota" => Access, access::delete_quota_dialog, access::delete_quota;
}

pub(crate) fn exists<E: Env>(route: &str) -> bool {
    find::<E>(route).is_some()
}

/// Names the cluster in a command. A cluster with credentials is named by the user's profile, which `-b` would override.
fn addressed<E: Env>(visit: &Visit<E>, command: Command) -> Command {
    let (client, first) = (visit.client(), visit.client().config().bootstrap.first());
    let is_open = !client.security().has_sasl() && client.security().tls().is_none();
    let needs_brokers = !["schema ", "connect "].iter().any(|service| command.words.starts_with(service));
    command.each("-b", first.filter(|address| is_open && needs_brokers && *address != "127.0.0.1:9092"))
}

impl<E: Env> Change<E> {
    pub(crate) async fn handle(&self, visit: &Visit<E>, is_post: bool) -> Result<Reply, Failure> {
        let Dialog { title, verb, first_verb, back, fields } = (self.dialog)(&visit.params);
        let page = Page::new(self.section, &title).under("Back", &back);
        let refused = |page: Page, failure: Failure| {
            if is_post && failure.status == StatusCode::FORBIDDEN {
                visit.audit("denied", "", &title, &failure.message);
            }
            page.failed(&failure)
        };
        if visit.config.is_read_only {
            return Ok(refused(page, Failure::new(StatusCode::FORBIDDEN, "the console is read-only")).into());
        }
        let form = (!fields.is_empty())
            .then(|| Form::new(first_verb.unwrap_or(verb), fields, &visit.params).cancel(&back));
        if !is_post && form.is_some() {
            return Ok(page.with_all(form).into());
        }
        let mut plan = match within(visit.env(), PLAN_WITHIN, "the cluster", (self.plan)(visit)).await {
            Ok(plan) => plan,
            Err(failure) => return Ok(refused(page, failure).with_all(form).into()),
        };
        plan.command = addressed(visit, plan.command);
        let is_confirmed = is_post && (plan.consequence.is_none() || visit.params.has(CONFIRMED));
        if !is_confirmed {
            return Ok(confirmation(page, plan, &visit.params, verb, &back).into());
        }
        Ok(match run(visit, plan, back).await {
            Ok(next) => Reply::Redirect(next),
            Err(failure) => page.failed(&failure).with_all(form).into(),
        })
    }
}

fn confirmation(page: Page, plan: Plan, params: &Params, verb: &str, back: &str) -> Page {
    let (tone, consequence) = plan.consequence.unwrap_or_default();
    let title = if tone == Tone::Bad { "This cannot be undone" } else { "Nothing has been changed yet" };
    let carried = params.confirmed(plan.fixed);
    page.with(Notice::new(tone, title).line(&consequence).command(plan.command.line()))
        .with_all(plan.preview)
        .with(
            Form::new(verb, vec![Field::hidden(CARRIED)], &carried)
                .destructive(tone == Tone::Bad)
                .cancel(back),
        )
}

/// Makes and audits the change, and returns the URL of the page that reports it.
async fn run<E: Env>(visit: &Visit<E>, plan: Plan, back: String) -> Result<String, Failure> {
    let (report, reported) = tokio::sync::oneshot::channel();
    let (own, detail) = (visit.detached(), plan.command.for_audit());
    // A browser that goes away must not leave a change without its audit event.
    visit.env().spawn("console-change", async move {
        let mut result = within(own.env(), RUN_WITHIN, "the cluster", plan.run).await;
        if let Some(failure) =
            result.as_mut().err().filter(|failure| failure.status == StatusCode::GATEWAY_TIMEOUT)
        {
            failure.message += ". The change may still take effect";
        }
        own.audit(
            "change",
            &plan.resource,
            &detail,
            result.as_ref().err().map_or("", |failure| &failure.message),
        );
        let _ = report.send(result);
    });
    let detail = reported
        .await
        .map_err(|_| Failure::new(StatusCode::SERVICE_UNAVAILABLE, "the console is stopping"))??;
    visit.env().sleep(SPREADS_WITHIN).await;
    let notice = Notice::new(Tone::Good, plan.done).lines(Some(detail).filter(|detail| !detail.is_empty()));
    let (next, id) = (plan.next.unwrap_or(back), visit.session.remember(notice.command(plan.command.line())));
    Ok(format!("{next}{}done={id}", if next.contains('?') { '&' } else { '?' }))
}

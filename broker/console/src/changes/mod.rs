//! Changes. Each has a form, and a function that passes the form to an operation of `ottla-admin`, which returns a plan.
//!
//! Only this file applies plans, so the read-only mode, the confirmation and the audit apply to every change.

mod access;
mod cluster;
mod connectors;
mod groups;
mod produce;
mod schemas;
mod settings;
mod topics;
mod transactions;

use std::time::Duration;

use futures_util::future::BoxFuture;
use ottla_client::Env;
use ottla_http::StatusCode;
use tokio::sync::OwnedMutexGuard;

use crate::{
    command::Command,
    failure::Failure,
    params::{CARRIED, CONFIRMED, Params, SUBMISSION},
    patience::within,
    proposal::Proposal,
    submissions::Submission,
    view::{Field, Form, Notice, Page, Reply, Section, Tone},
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

pub(crate) struct Change<E: Env> {
    section: Section,
    dialog: fn(&Params) -> Dialog,
    plan: for<'a> fn(&'a Visit<E>) -> BoxFuture<'a, Result<Proposal, Failure>>,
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
    "configure-topic" => Topics, settings::topic_dialog, settings::of_topic;
    "add-partitions" => Topics, topics::add_partitions_dialog, topics::add_partitions;
    "trim-topic" => Topics, topics::trim_dialog, topics::trim;
    "delete-topic" => Topics, topics::delete_dialog, topics::delete;
    "produce" => Topics, produce::produce_dialog, produce::produce;
    "reset-offsets" => Groups, groups::reset_dialog, groups::reset;
    "delete-group" => Groups, groups::delete_dialog, groups::delete;
    "configure-broker" => Cluster, settings::configure_dialog, settings::configure;
    "reassign" => Cluster, cluster::reassign_dialog, cluster::reassign;
    "cancel-reassignment" => Cluster, cluster::cancel_dialog, cluster::cancel;
    "elect-leaders" => Cluster, cluster::elect_dialog, cluster::elect;
    "abort-transaction" => Cluster, transactions::abort_dialog, transactions::abort;
    "abort-hanging" => Cluster, transactions::abort_dialog, transactions::abort_hanging;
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

/// Names the cluster in a command. A cluster with credentials is named by the user's profile, which `-b` would override.
fn addressed<E: Env>(visit: &Visit<E>, command: Command) -> Command {
    let (client, first) = (visit.client(), visit.client().config().bootstrap.first());
    let is_open = !client.security().has_sasl() && client.security().tls().is_none();
    let needs_brokers = !["schema ", "connect "].iter().any(|service| command.words.starts_with(service));
    command.each("-b", first.filter(|address| is_open && needs_brokers && *address != "127.0.0.1:9092"))
}

impl<E: Env> Change<E> {
    pub(crate) async fn handle(&self, visit: &Visit<E>, is_post: bool) -> Result<Reply, Failure> {
        let Dialog { title, verb, first_verb, back, mut fields } = (self.dialog)(&visit.params);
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
        let given = match self.section {
            Section::Schemas if !is_post => schemas::initial_values(visit).await?,
            _ => visit.params.clone(),
        };
        // Whichever form or confirmation this request shows has this id.
        let id = format!("{}{}", visit.session.form_key, visit.env().random_u64());
        let form = (!fields.is_empty()).then(|| {
            fields.push(Field::hidden(SUBMISSION));
            let values = given.with(&[(SUBMISSION, &id)]);
            Form::new(first_verb.unwrap_or(verb), fields, &values).cancel(&back)
        });
        if !is_post && form.is_some() {
            return Ok(page.with_all(form).into());
        }

        let mut submission = visit.session.submissions.of(&visit.params).lock_owned().await;
        let result = match std::mem::take(&mut *submission) {
            Submission::Finished(result) => {
                *submission = Submission::Finished(result.clone());
                result
            }
            Submission::Shown(proposal) => apply(visit, *proposal, back, submission).await,
            Submission::New => {
                let proposal = match within(visit.env(), PLAN_WITHIN, "the cluster", (self.plan)(visit)).await
                {
                    Ok(proposal) => Proposal { command: addressed(visit, proposal.command), ..proposal },
                    Err(failure) => return Ok(refused(page, failure).with_all(form).into()),
                };
                // A script confirms in advance. A browser's confirmation was for a plan that is gone, and this one may differ.
                let is_confirmed = visit.params.has(CONFIRMED) && !visit.params.has(SUBMISSION);
                if !is_post || (proposal.needs_confirmation() && !is_confirmed) {
                    let button = Form::new(verb, vec![Field::hidden(CARRIED)], &visit.params.confirmed(&id));
                    return Ok(confirmation(visit, page, proposal, &id, button.cancel(&back)).into());
                }
                apply(visit, proposal, back, submission).await
            }
        };
        Ok(match result {
            Ok(next) => Reply::Redirect(next),
            Err(failure) => page.failed(&failure).with_all(form).into(),
        })
    }
}

/// Shows a proposal, and keeps it for the confirmation with this id.
fn confirmation<E: Env>(
    visit: &Visit<E>,
    page: Page,
    mut proposal: Proposal,
    id: &str,
    button: Form,
) -> Page {
    let plan = &proposal.plan;
    let is_destructive = plan.is_irreversible || !plan.risks.is_empty();
    let tone = if is_destructive { Tone::Bad } else { Tone::Warning };
    let title = if plan.is_irreversible { "This cannot be undone" } else { "Nothing has been changed yet" };
    let lines = plan.risks.iter().map(|risk| &risk.harm).chain(&plan.consequence).chain(&plan.notes);
    let notice = Notice::new(tone, title).lines(lines).command(proposal.command.line());
    let page = page.with(notice).with_all(proposal.preview.take()).with(button.destructive(is_destructive));
    visit.session.submissions.show(id, proposal);
    page
}

/// Makes and audits the change, and returns the URL of the page that reports it.
async fn apply<E: Env>(
    visit: &Visit<E>,
    proposal: Proposal,
    back: String,
    mut submission: OwnedMutexGuard<Submission>,
) -> Result<String, Failure> {
    let (report, reported) = tokio::sync::oneshot::channel();
    let own = visit.detached();
    // A browser that goes away must not leave a change without its audit event.
    visit.env().spawn("console-change", async move {
        let Proposal { plan, command, next, .. } = proposal;
        let (resource, notes) = (plan.resource.clone(), plan.notes.clone());
        let mut result = within(own.env(), RUN_WITHIN, "the cluster", plan.apply()).await;
        if let Some(failure) =
            result.as_mut().err().filter(|failure| failure.status == StatusCode::GATEWAY_TIMEOUT)
        {
            failure.message += ". The change may still take effect";
        }
        let error = result.as_ref().err().map_or("", |failure| &failure.message);
        let is_denied = result.as_ref().is_err_and(|failure| failure.status == StatusCode::FORBIDDEN);
        own.audit(if is_denied { "denied" } else { "change" }, &resource, &command.for_audit(), error);
        own.env().sleep(SPREADS_WITHIN).await;
        let result = result.map(|done| {
            let notice = Notice::new(Tone::Good, done.summary).lines(notes).command(command.line());
            let next = next.unwrap_or(back);
            format!(
                "{next}{}done={}",
                if next.contains('?') { '&' } else { '?' },
                own.session.remember(notice)
            )
        });
        *submission = Submission::Finished(result.clone());
        let _ = report.send(result);
    });
    reported.await.map_err(|_| Failure::new(StatusCode::SERVICE_UNAVAILABLE, "the console is stopping"))?
}

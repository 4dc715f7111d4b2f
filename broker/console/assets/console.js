// What the server cannot do: the theme, copying, and polite refreshes. Every page can be read without it.
"use strict";

const root = document.documentElement;
const TAIL_ROWS_MAX = 200;
const RETRY_AFTER_MS = 2000;
let isPaused = false;
let isPressed = false;
let freshAt = new Date();
let focusedAt = -1;
let scrolls = [];

root.classList.add("has-script");
if (localStorage.theme) root.dataset.theme = localStorage.theme;

const byId = (id) => document.getElementById(id);
const focusable = () => [...document.querySelectorAll("#live :is(a, button, [tabindex])")];
const scrollable = () => [...document.querySelectorAll("#live .scroll")];

function announce(text) {
  if (byId("announcement").textContent !== text) byId("announcement").textContent = text;
}

document.addEventListener("click", async ({ target }) => {
  if (target.matches("[data-theme-switch]")) {
    const isDark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    localStorage.theme = root.dataset.theme = isDark ? "light" : "dark";
  } else if (target.matches("[data-pause]")) {
    isPaused = !isPaused;
    target.setAttribute("aria-pressed", isPaused);
  } else if (target.matches("[data-copy]")) {
    // Without TLS, a browser offers no clipboard to other hosts. The selection can still be copied by hand.
    getSelection().selectAllChildren(target.previousElementSibling);
    await navigator.clipboard?.writeText(target.previousElementSibling.textContent);
    target.textContent = navigator.clipboard ? "Copied" : "Selected";
  }
});

// A tab in the background is no viewer.
document.addEventListener("htmx:beforeRequest", (event) => {
  if (event.target.id === "live" && (isPaused || document.hidden)) event.preventDefault();
});

// A refresh would remove a selection. It waits unless the page's verdict has changed, and the page says so.
document.addEventListener("htmx:beforeSwap", ({ target, detail }) => {
  const selection = getSelection();
  if (target.id !== "live" || detail.isError || selection.isCollapsed || !target.contains(selection.anchorNode)) return;
  const verdict = (page) => page.querySelector("#live .notice h2")?.textContent;
  if (verdict(new DOMParser().parseFromString(detail.serverResponse, "text/html")) !== verdict(document)) return;
  detail.shouldSwap = false;
  // The notice moves the page, which must not happen under a pressed pointer.
  if (isPressed) return;
  byId("stale").textContent = `Updates wait while text is selected. This page shows the state of ${freshAt.toISOString().slice(11, 19)} UTC.`;
  byId("stale").hidden = false;
});

// A link that is replaced between the press and the release is not followed.
for (const name of ["pointerdown", "pointerup", "pointercancel", "contextmenu"]) {
  document.addEventListener(name, () => (isPressed = name === "pointerdown"));
}

document.addEventListener("htmx:beforeSwap", ({ target, detail }) => {
  if (target.id === "live" && isPressed) detail.shouldSwap = false;
  focusedAt = focusable().indexOf(document.activeElement);
  scrolls = scrollable().map((element) => element.scrollLeft);
});

document.addEventListener("htmx:afterSwap", ({ target }) => {
  freshAt = new Date();
  byId("stale").hidden = true;
  if (target.id === "live") {
    focusable()[focusedAt]?.focus({ preventScroll: true });
    scrollable().forEach((element, at) => (element.scrollLeft = scrolls[at] ?? 0));
    announce(target.querySelector(".notice h2")?.textContent ?? "");
  }
  const scan = byId("scan-state");
  if (scan && scan.dataset.state !== "running") announce(scan.querySelector("[data-summary]").textContent);
  if (scan && !scan.querySelector("progress")) [...byId("rows").rows].slice(TAIL_ROWS_MAX).forEach((row) => row.remove());
});

for (const name of ["htmx:sendError", "htmx:timeout", "htmx:responseError"]) {
  document.addEventListener(name, ({ target, detail: { xhr } }) => {
    const page = new DOMParser().parseFromString(xhr.responseText ?? "", "text/html");
    const why = xhr.status
      ? (page.querySelector(".notice p") ?? page.body).textContent
      : "The console does not respond: the node that serves it may be down.";
    byId("stale").textContent = `${why} This page shows the state of ${freshAt.toISOString().slice(11, 19)} UTC.`;
    byId("stale").hidden = false;
    if (target.id !== "scan-state") return;
    // The console repeats the rows of a lost response. A refusal, such as for an expired search, is final.
    const isFinal = xhr.status >= 400 && xhr.status < 500;
    const summary = target.querySelector("[data-summary]");
    summary.textContent = summary.textContent.replace(/^\w+/, isFinal ? "Stopped" : "Reconnecting");
    if (isFinal) target.dataset.state = "ended";
    else setTimeout(() => htmx.trigger(target, "retry"), RETRY_AFTER_MS);
  });
}

// Polls the agent and renders its responses. The page is read-only.

import { attribute, copy, list, prose, show, text } from "./patch.js";
import * as words from "./words.js";

const PERIOD = 1000;         // delay between a response and the next request
const SLOW_PERIOD = 10e3;         // the delay while the page is hidden or access is denied
const TIMEOUT = 10e3;       // a slower request is aborted and retried
const SILENCE = 4000;        // time without a response before the page reports it
const LATEST = 5;            // changes of the primary that are always shown

// If the page's URL contains a password, browsers reject requests with relative URLs.
const here = location.origin + location.pathname.replace(/[^/]*$/, "");

const $ = id => document.getElementById(id);
const cache = { "v1/status": {}, "v1/events": {} }; // path → last response and its ETag
let respondedAt = Date.now(), aged = 0, skew = 0;      // time and age of the last response; offset of the agent's clock
let trouble = "", refused = false;
let stop = new AbortController(), wake = () => {}, requestedAt = 0, repoll = false;

async function get(path) {
  const last = cache[path];
  const r = await fetch(here + path + "?display", { signal: stop.signal, cache: "no-store", headers: last.tag ? { "If-None-Match": last.tag } : {} });
  if (r.status !== 304) {
    if (!r.ok) throw Object.assign(new Error((await r.text()).trim() || r.statusText), { status: r.status });
    cache[path] = { tag: r.headers.get("ETag"), document: await r.json() };
  }
  return r.headers;
}

async function poll() {
  [stop, requestedAt, repoll] = [new AbortController(), Date.now(), false];
  const timer = setTimeout(() => stop.abort(), TIMEOUT);
  try {
    const [headers] = await Promise.all([get("v1/status"), get("v1/events")]);
    respondedAt = Date.now();
    aged = 1000 * (headers.get("Age") || 0);
    skew = Date.parse(headers.get("Date")) - respondedAt || 0;
    if (Math.abs(skew) < 2000) skew = 0; // the Date header has whole seconds only
    [trouble, refused] = ["", false];
  } catch (err) {
    refused = err.status === 401 || err.status === 403;
    if (!repoll) trouble = err.status ? err.message : "it may be restarting, or its host or the network is down";
    stop.abort(); // cancel the other request too
  } finally {
    clearTimeout(timer);
  }
}

// Polls are sequential, so they never pile up on a slow agent.
async function run() {
  for (;;) {
    await poll();
    draw();
    if (repoll) continue;
    await new Promise(go => {
      wake = go;
      setTimeout(go, document.hidden || refused ? SLOW_PERIOD : PERIOD);
    });
  }
}

// pollNow polls when the page is visible or online again, and aborts a request whose connection may be dead.
function pollNow() {
  if (document.hidden) return;
  if (Date.now() - requestedAt > SILENCE) {
    [repoll, trouble] = [true, ""];
    stop.abort();
  }
  wake();
}

function draw() {
  const st = words.quieted(cache["v1/status"].document), seen = cache["v1/events"].document;
  const silent = Date.now() - respondedAt, now = Date.now() + skew;
  const lost = !st || !seen || silent > SILENCE;
  const line = lost ? silence(st, seen, silent) : words.headline(st, seen.events, now);
  tone($("headline"), line.tone);
  text($("title"), line.title);
  text($("text"), line.text);
  text($("age"), st && seen ? (lost ? "What follows is as of " + words.clock(respondedAt - aged) : `Live from ${seen.source}, ${words.span((silent + aged) / 1000)} old`) : "");
  document.title = { ok: "✓ ", warn: "! ", bad: "✕ ", lost: "… " }[line.tone] + line.title;
  announce(line, lost ? [] : [st.primary, ...st.issues.filter(i => i.severity !== "info").map(i => i.code + i.node)]);
  if (!st || !seen) return;
  attribute(document.body, "data-old", lost ? "" : null);
  show(document.querySelector("main"), true);
  show(document.querySelector("footer"), true);
  issues(st);
  underway(st);
  servers(st);
  routers(st);
  backups(st.recovery_point, now);
  changes(st, seen.events, now);
  eventList(st, seen.events, now);
  addresses(st);
  text($("source"), `Cluster ${st.cluster || "not formed"}, epoch ${st.epoch}. This page is read-only; to make changes, run ha on a cluster host.`);
}

// silence returns the headline for an agent that does not respond.
function silence(st, seen, silent) {
  const who = seen?.source || "the agent";
  if (!trouble && Date.now() - requestedAt < SILENCE) return { tone: "lost", title: "Connecting to " + who, text: "" };
  if (refused) return { tone: "lost", title: `${who} refuses to answer`.replace(/^the/, "The"), text: trouble + ". Then reload this page." };
  const others = st && seen ? st.nodes.filter(n => n.name !== seen.source && n.agent === "up").map(n => n.name) : [];
  return { tone: "lost", title: "No answer from " + who,
    text: `For ${words.ago(silent)}: ${trouble || "the request is still pending"}.` + (others.length ? ` Open this page on ${others.join(" or ")}.` : "") };
}

// announce makes a screen reader read the headline when its meaning changes.
let said = "";
function announce(line, about) {
  const key = [line.tone, line.title, ...about].join("\n");
  if (key === said) return;
  said = key;
  text($("said"), `${line.title}. ${line.text}`);
}

function tone(element, name) {
  attribute(element, "data-tone", name);
  attribute(element.querySelector("use"), "href", "#" + name);
}

function issues(st) {
  show($("issues"), st.issues.length > 0);
  text($("issues-title"), st.issues.some(i => i.severity !== "info") ? "Issues and next steps" : "Good to know");
  list($("issues").querySelector("ul"), st.issues, i => i.code + " " + (i.node || ""), () => copy("issue"), (e, i) => {
    tone(e, words.toneOf(i.severity));
    text(e.querySelector("strong"), words.severities[i.severity] || i.severity);
    text(e.querySelector(".kind code"), i.code);
    prose(e.querySelector(".what"), words.sentence(i.text, st));
    prose(e.querySelector(".next span"), words.advice(i, st));
    show(e.querySelector(".next"), !!i.next);
  });
}

function underway(st) {
  const all = words.underway(st);
  show($("underway"), all.length > 0);
  list($("underway").querySelector("ul"), all, w => w.key, () => copy("work"), (e, w) => {
    const bar = e.querySelector("progress");
    text(e.querySelector(".what"), w.text);
    text(e.querySelector(".detail"), w.detail || "");
    show(bar, w.percent != null);
    attribute(bar, "value", w.percent == null ? null : String(w.percent));
    attribute(bar, "aria-label", w.text);
  });
}

function servers(st) {
  list($("servers").querySelector("ul"), words.servers(st), n => n.id, () => copy("server"), (e, n) => {
    tone(e, words.serverTone(n, st));
    attribute(e, "data-role", n.role);
    text(e.querySelector("b"), n.name);
    text(e.querySelector(".role"), n.role);
    show(e.querySelector(".coordinator"), n.name === st.coordinator);
    text(e.querySelector(".does"), words.does(n, st));
    text(e.querySelector(".takeover"), words.takeover(n, st));
    list(e.querySelector("dl"), words.facts(n), f => f[0], () => copy("fact"), (d, f) => {
      text(d.querySelector("dt"), f[0]);
      text(d.querySelector("dd"), f[1]);
    });
  });
}

function routers(st) {
  const all = st.routers || [];
  show($("routers").querySelector(".none"), !all.length);
  show($("routers").querySelector("ul"), all.length > 0);
  list($("routers").querySelector("ul"), all, r => r.name + " " + r.host, () => copy("router"), (e, r) => {
    const about = words.router(r, st);
    tone(e, about.tone);
    text(e.querySelector("b"), r.name);
    text(e.querySelector(".role"), `${r.host}, version ${r.version}`);
    text(e.querySelector(".does"), about.does);
    text(e.querySelector(".detail"), about.sessions);
  });
}

function backups(point, now) {
  show($("backups").querySelector(".none"), !point);
  show($("backups").querySelector("ul"), !!point);
  if (!point) return;
  text($("point"), words.recoveryPoint(point));
  text($("place"), words.place(point));
  text($("tested"), words.restoreTest(point.last_test, now));
  text($("tested-backup"), point.last_test ? "Backup " + point.last_test.backup : "");
  timeline(point, now);
}

// timeline draws the restorable ranges, from the oldest one until now.
function timeline(point, now) {
  const all = (point.ranges || []).map(r => ({ from: Date.parse(r.from), to: Date.parse(r.to) }));
  show($("restorable"), all.length > 0);
  if (!all.length) return;
  const start = all[0].from, last = all.at(-1), end = Math.max(now, last.to, start + 1);
  const percent = ms => (100 * ms / (end - start)).toFixed(2) + "%";
  text($("oldest"), words.ago(now - start) + " ago");
  list($("timeline"), all, r => r.from, () => document.createElement("span"), (e, r) => {
    const to = r === last && point.behind_seconds === 0 ? end : r.to; // nothing has been written since
    e.style.setProperty("--from", percent(r.from - start));
    e.style.setProperty("--length", percent(to - r.from));
  });
  list($("ranges"), all, r => r.from, () => document.createElement("li"), (e, r) => text(e, words.range(r)));
}

// when shows a time by this device's clock, and how long ago it was.
function when(time, at, now) {
  text(time, `${words.clock(at - skew)}, ${words.ago(now - at)} ago`);
  attribute(time, "datetime", new Date(at).toISOString());
}

function changes(st, events, now) {
  const all = words.changes(events, st);
  const fill = (e, c) => {
    const { what, why } = words.changed(c);
    when(e.querySelector("time"), c.at, now);
    text(e.querySelector(".what"), what);
    text(e.querySelector(".why"), (why || "") + (c.loss ? " Acknowledged rows may be lost." : ""));
  };
  const make = () => copy("change");
  show($("changes").querySelector(".none"), !all.length);
  list($("latest"), all.slice(0, LATEST), c => c.key, make, fill);
  show($("earlier"), all.length > LATEST);
  text($("earlier").querySelector("summary"), `${all.length - LATEST} earlier`);
  list($("earlier").querySelector("ol"), all.slice(LATEST), c => c.key, make, fill);
}

function eventList(st, events, now) {
  if (!$("events").open) return; // there may be hundreds
  list($("events").querySelector("ol"), [...events].reverse(), e => e.index, () => copy("event"), (li, e) => {
    when(li.querySelector("time"), e.at, now);
    prose(li.querySelector(".what"), words.sentence(e.text, st));
  });
}

function addresses(st) {
  const all = st.vips || [];
  show($("addresses"), all.length > 0);
  list($("addresses").querySelector("ul"), all, v => v.address, () => copy("address"), (e, v) => {
    attribute(e, "data-tone", v.holder ? "ok" : "bad");
    text(e.querySelector("code"), v.address);
    text(e.querySelector(".holder"), (v.role === "primary" ? "for writes, " : "for reads, ") +
      (v.holder ? `on ${v.holder}${v.interface ? ` (${v.interface})` : ""}` : "not assigned"));
  });
}

document.addEventListener("visibilitychange", pollNow);
addEventListener("online", pollNow);
$("events").addEventListener("toggle", draw);
setInterval(() => { if (!document.hidden) draw(); }, 1000); // a hidden page polls rarely, which must not look like an outage
run();

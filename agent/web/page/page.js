// Asks the agent again and again, and shows what it answers. It changes nothing but this page.

import { attribute, copy, list, prose, show, text } from "./patch.js";
import * as words from "./words.js";

const PERIOD = 1000;         // between an answer and the next question
const SELDOM = 10e3;         // the same while nobody looks, or the agent refuses
const PATIENCE = 10e3;       // a question that takes longer is asked anew
const SILENCE = 4000;        // without an answer for that long, the page says so
const LATEST = 5;            // changes of the primary that are always shown

// A page that was opened with a password in its address may not ask by a relative one.
const here = location.origin + location.pathname.replace(/[^/]*$/, "");

const $ = id => document.getElementById(id);
const kept = { "v1/status": {}, "v1/events": {} }; // path → its last answer, and the tag of that
let answered = Date.now(), aged = 0, skew = 0;      // when that came, how old it was, the agent's clock
let trouble = "", refused = false;
let stop = new AbortController(), wake = () => {}, asked = 0, hurried = false;

async function get(path) {
  const last = kept[path];
  const r = await fetch(here + path, { signal: stop.signal, cache: "no-store", headers: last.tag ? { "If-None-Match": last.tag } : {} });
  if (r.status !== 304) {
    if (!r.ok) throw Object.assign(new Error((await r.text()).trim() || r.statusText), { status: r.status });
    kept[path] = { tag: r.headers.get("ETag"), document: await r.json() };
  }
  return r.headers;
}

async function ask() {
  [stop, asked, hurried] = [new AbortController(), Date.now(), false];
  const bound = setTimeout(() => stop.abort(), PATIENCE);
  try {
    const [headers] = await Promise.all([get("v1/status"), get("v1/events")]);
    answered = Date.now();
    aged = 1000 * (headers.get("Age") || 0);
    skew = Date.parse(headers.get("Date")) - answered || 0;
    if (Math.abs(skew) < 2000) skew = 0; // it has no more than seconds
    [trouble, refused] = ["", false];
  } catch (err) {
    refused = err.status === 401 || err.status === 403;
    if (!hurried) trouble = err.status ? err.message : "it may be restarting, or its host or the network is down";
    stop.abort(); // the other question, too
  } finally {
    clearTimeout(bound);
  }
}

// One question follows the other, so a slow agent is never asked twice at a time.
async function run() {
  for (;;) {
    await ask();
    draw();
    if (hurried) continue;
    await new Promise(go => {
      wake = go;
      setTimeout(go, document.hidden || refused ? SELDOM : PERIOD);
    });
  }
}

// hurry asks at once when somebody looks again, and not over a connection that is gone since.
function hurry() {
  if (document.hidden) return;
  if (Date.now() - asked > SILENCE) {
    [hurried, trouble] = [true, ""];
    stop.abort();
  }
  wake();
}

function draw() {
  const st = kept["v1/status"].document, seen = kept["v1/events"].document;
  const silent = Date.now() - answered, now = Date.now() + skew;
  const lost = !st || !seen || silent > SILENCE;
  const line = lost ? silence(st, seen, silent) : words.headline(st, seen.events, now);
  tone($("headline"), line.tone);
  text($("title"), line.title);
  text($("text"), line.text);
  text($("age"), st && seen ? (lost ? "What follows is as of " + words.clock(answered - aged) : `Live from ${seen.source}, ${words.span((silent + aged) / 1000)} old`) : "");
  document.title = { ok: "✓ ", warn: "! ", bad: "✕ ", lost: "… " }[line.tone] + line.title;
  announce(line, lost ? [] : [st.primary, ...st.issues.filter(i => i.severity !== "info").map(i => i.code + i.node)]);
  if (!st || !seen) return;
  attribute(document.body, "data-old", lost ? "" : null);
  show(document.querySelector("main"), true);
  show(document.querySelector("footer"), true);
  issues(st);
  underway(st);
  servers(st);
  changes(st, seen.events, now);
  happened(st, seen.events, now);
  addresses(st);
  text($("source"), `Cluster ${st.cluster || "not formed"}, epoch ${st.epoch}. This page is read-only; to make changes, run ha on a cluster host.`);
}

// silence is the headline while the agent gives no answer.
function silence(st, seen, silent) {
  const who = seen?.source || "the agent";
  if (!trouble && Date.now() - asked < SILENCE) return { tone: "lost", title: "Connecting to " + who, text: "" };
  if (refused) return { tone: "lost", title: `${who} refuses to answer`.replace(/^the/, "The"), text: trouble + ". Then reload this page." };
  const others = st && seen ? st.nodes.filter(n => n.name !== seen.source && n.agent === "up").map(n => n.name) : [];
  return { tone: "lost", title: "No answer from " + who,
    text: `For ${words.ago(silent)}: ${trouble || "the request is still pending"}.` + (others.length ? ` Open this page on ${others.join(" or ")}.` : "") };
}

// announce has a screen reader say a headline that means something else than the last one.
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

// when says at what time by this device something was, and how long ago.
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

function happened(st, events, now) {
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

document.addEventListener("visibilitychange", hurry);
addEventListener("online", hurry);
$("events").addEventListener("toggle", draw);
setInterval(() => { if (!document.hidden) draw(); }, 1000); // a hidden page asks seldom, and that is no silence
run();

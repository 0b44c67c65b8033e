#!/usr/bin/env node
// A correct broadcast node whose output shows every source of chance in Node.js: timers, two clocks, two generators of random
// numbers, and work that a pool of threads finishes in any order. Its maps keep the order of insertion, so that of the pool shows.
"use strict";
const randomBytes = require("node:util").promisify(require("node:crypto").randomBytes);

let name = "";
const values = new Set();
// For each peer, the values that it has not acknowledged.
const owed = new Map();

function send(dest, body) {
  console.log(JSON.stringify({ src: name, dest, body }));
}

function handle({ src, body }) {
  let answer = { type: `${body.type}_ok`, in_reply_to: body.msg_id };
  switch (body.type) {
    case "init":
      name = body.node_id;
      body.node_ids.filter((peer) => peer !== name).forEach((peer) => owed.set(peer, new Set()));
      break;
    case "broadcast":
      [values, ...owed.values()].forEach((set) => set.add(body.message));
      break;
    case "read":
      answer.messages = [...values];
      break;
    case "gossip":
      body.values.forEach((value) => values.add(value));
      answer = { type: "ack", values: body.values };
      break;
    case "ack":
      body.values.forEach((value) => owed.get(src).delete(value));
      return;
  }
  send(src, answer);
}

function gossip() {
  owed.forEach(async (set, peer) => {
    if (set.size === 0) return;
    const nonce = (await randomBytes(6)).toString("hex");
    send(peer, { type: "gossip", values: [...set], nonce, at: Date.now(), uptime: performance.now() });
  });
  setTimeout(gossip, 100 + 200 * Math.random()).unref();
}

gossip();
require("readline").createInterface({ input: process.stdin }).on("line", (line) => handle(JSON.parse(line)));

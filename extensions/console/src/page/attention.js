// What a person should look at first.

import { count, duration, plural, short } from "./format.js";

/** The types of actors that have crashed in the last minute, each with its latest reason and all its crashes: `{ actor_type, reason, many }`. */
export function recentCrashes(cluster) {
  const recent = cluster.all("exits").filter((exit) => exit.failed && cluster.at - exit.at <= 60).sort((a, b) => b.at - a.at);
  const describe = ([{ actor_type, reason }]) => ({ actor_type, reason, many: crashesOf(cluster, actor_type) });
  return [...Map.groupBy(recent, (exit) => exit.actor_type).values()].map(describe).sort((a, b) => b.many - a.many);
}

/** How often actors of a type have crashed. The lists of exits cannot tell, because they keep only the latest. */
export const crashesOf = (cluster, type) => cluster.all("types").reduce((sum, one) => sum + (one.name === type ? one.failed : 0), 0);

const PROBLEMS = {
  shutting_down: "Shutting down", refused: "A contact is refused", alone: "Not in the cluster", store_down: "The store does not work",
  shared_store: "Another cluster uses the store", unreadable_state: "A state cannot be read", member_unreachable: "A member cannot be reached",
  failing_post: "Posts keep failing", store_damaged: "The store is damaged", unclaimed_states: "No type claims some stored states",
  unhandled_reminder: "A due reminder has no method", overloaded: "Overloaded", not_ready: "Not ready",
  supervisor_failed: "A supervisor has failed", hanging_method: "A method hangs",
};

/** What the nodes report as their health. A problem that several of them have is listed once. */
function problems(cluster) {
  // Dead members are among the nodes.
  const all = cluster.all("problems").filter((problem) => problem.kind !== "member_dead");
  return [...Map.groupBy(all, (problem) => problem.message).values()].map((same) => {
    const [{ kind, message, node, blocks_readiness }] = same;
    const where = same.length > 3 ? plural(same.length, "node") : same.map((problem) => cluster.nodeName(problem.node)).join(", ");
    return { level: blocks_readiness ? "bad" : "warn", text: `${PROBLEMS[kind] ?? "A problem"} (${where})`, more: message, link: kind === "failing_post" ? "#/entities" : `#/nodes/${node}` };
  });
}

/** The methods of which more than one call in twenty fails. Their callers' view counts only if the callees do not report it. */
function failingMethods(cluster) {
  const failing = cluster.methods.filter(({ failureRate, recent }) => failureRate !== null && recent.faults >= 5 && recent.faults > recent.calls / 20);
  const isReported = (method) => failing.some((other) => other.side === "callee" && other.actor_type === method.actor_type && other.method === method.method);
  return failing.filter((method) => method.side === "callee" || !isReported(method)).map((method) => {
    const { calls, failures } = method.recent;
    const percent = Math.round((100 * failures) / calls);
    const what = method.method ? `${short(method.actor_type)}.${method.method}` : "unknown methods";
    const text = `${percent}% of the calls ${method.side === "callee" ? "of" : "to"} ${what} fail`;
    return { level: "warn", text, more: `${plural(failures, "failure")} in the last 30 s`, link: `#/methods?sort=failures&side=${method.side}` };
  });
}

/** All that needs attention, the worst first: `{ level, text, more, link }`. */
export function attention(cluster) {
  const found = [];
  for (const node of cluster.nodes.filter((node) => !node.snapshot)) {
    found.push({ level: "bad", text: `${node.label} ${node.dead ? "is dead" : "cannot be reached"}`, more: node.error, link: `#/nodes/${node.node}` });
  }
  found.push(...problems(cluster));
  for (const crash of recentCrashes(cluster)) {
    const text = `${short(crash.actor_type)} crashed in the last minute${crash.many > 1 ? `, and ${count(crash.many)} times in all` : ""}`;
    found.push({ level: "bad", text, more: crash.reason, link: "#/failures?show=crashes" });
  }
  const stuck = Map.groupBy(cluster.all("stuck"), (actor) => `${actor.actor_type} ${actor.running?.method ?? ""}`);
  for (const same of stuck.values()) {
    const [actor] = same.sort((a, b) => (b.running?.running_seconds ?? 0) - (a.running?.running_seconds ?? 0));
    const what = same.length > 1 ? `${plural(same.length, `${short(actor.actor_type)} actor`)} are stuck` : `${short(actor.actor_type)} is stuck`;
    const more = actor.running ? `${actor.running.method} has been running for ${duration(actor.running.running_seconds)}` : actor.problem;
    found.push({ level: "warn", text: what, more, link: "#/stuck" });
  }
  found.push(...failingMethods(cluster));
  return found;
}

import { connect } from "./api/client.js"; // for the types: curl 127.0.0.1:8080/api/client.ts

const query = new URLSearchParams(location.search);
const name = query.get("room") || "lobby";
const user = query.get("user") || sessionStorage.getItem("user") || `guest-${Math.ceil(Math.random() * 999)}`;
sessionStorage.setItem("user", user);
const room = connect("/api", { token: user, retryMs: Infinity, onConnection: (isOnline) => (find("offline").hidden = isOnline) }).rooms(name);

const find = (id = "") => document.getElementById(id) ?? document.body;
const show = (tag = "", className = "", textContent = "") => Object.assign(document.createElement(tag), { className, textContent });
const tint = (who = "") => `hue${[...who].reduce((sum, letter) => sum + letter.charCodeAt(0), 0) % 6}`;
const report = (error = new Error()) => (find("error").textContent = error.message);
[find("room").textContent, find("user").textContent] = [name, user];
for (const link of document.links) link.classList.toggle("open", link.textContent === name);

const form = document.forms[0] ?? document.createElement("form");
form.onsubmit = async (event) => {
  event.preventDefault();
  const text = String(new FormData(form).get("text"));
  const unsent = find("unsent").appendChild(show("li", "", text));
  form.reset();
  find("error").textContent = "";
  await room.say({ text }).catch((error) => report(new Error(`"${text}" was not sent: ${error.message}`))); // retried, and takes effect once
  unsent.remove();
};
// The messages that wait for the connection would be lost with the page.
onbeforeunload = (event) => void (!find("offline").hidden && find("unsent").firstChild && event.preventDefault());

const showLines = async () => {
  for await (const [, { user, text, at }] of room.follow()) {
    const [line, time] = [show("li", tint(user)), new Date(Number(at) * 1000).toLocaleTimeString([], { timeStyle: "short" })];
    line.append(show("i", "", user[0]), show("b", "", user), show("time", "", time), show("p", "", text));
    find("lines").append(line);
  }
};
const showUsers = async () => {
  for await (const users of room.present.live({}, { onError: report })) find("present").replaceChildren(...users.map((user) => show("li", tint(user), user)));
};
Promise.all([showLines(), showUsers()]).catch(report);

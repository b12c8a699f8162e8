// The mail that waits in Postfix on the frontends' hosts.

import { beginNewChange, get, path, post } from "../shared/api.js";
import { h, replace } from "../shared/dom.js";
import { field, form, select } from "../shared/form.js";
import { count, duration, size } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { notify } from "../shared/notice.js";
import { rememberQuery } from "../shared/shell.js";
import { banner, button, card, empty, heading, quiet, state, table } from "../shared/widgets.js";
import { change, link, rowButton, withoutEmpty } from "./parts.js";

const STATES = { waiting: ["notice", "Waiting"], deferred: ["warning", "Deferred"], held: ["critical", "Held"] };
const OUTCOMES = { retry: "Postfix will now retry", hold: "Held", release: "Released", delete: "Deleted" };
const CONFIRMATIONS = {
	hold: ["Hold", "The mail is not delivered until you release it. This includes mail for your own users."],
	release: ["Release", "Postfix sends the mail immediately, also that of locked accounts."],
	delete: ["Delete", "Deleted mail is lost for all of its remaining recipients. It cannot be restored, and its sender is not notified."],
};

const isLost = host => typeof host.copies === "number";

const takeoverTime = host => host.takeover_in_s > 0 ? `in ${duration(host.takeover_in_s)}` : "as soon as possible";

const problemsOf = ({ hosts }) => hosts.filter(host => host.reason).map(host => `${host.name}: ${host.reason}`);

const omissionsOf = ({ hosts }) => hosts.filter(host => host.state === "no_queue").map(host => `${host.name} has no queue_socket, so its MTA is not included.`);

// SELECTION has the inputs of the route. A change that some host has not made is an error.
async function changeQueue(action, selection, reload) {
	beginNewChange();
	const result = await post(`/queue/${action}`, selection).finally(reload);
	const outcome = `${OUTCOMES[action]} ${count(result.count, "message")}.`;
	if (!result.complete)
		throw new Error(`${outcome} Others may remain. ${problemsOf(result).join("; ")}`);
	notify([outcome, ...omissionsOf(result)].join(" "));
}

function confirmChange(action, subject, selection, reload) {
	const [verb, text] = CONFIRMATIONS[action];
	return change({ title: `${verb} ${subject}?`, text, action: verb, danger: action === "delete", submit: () => changeQueue(action, selection, reload) });
}

function envelopeOf({ sender, user, recipients, recipient_count: total }) {
	return [h("p", quiet("From "), sender, user && quiet(`, sent by ${user}`)),
		recipients.map(({ address, reason }) => h("p", quiet("To "), address, reason && [h("br"), quiet(reason)])),
		total > recipients.length && h("p", quiet(`and ${total - recipients.length} more`))];
}

function messageActions({ id, host, state: current }, reload) {
	const selection = { ids: [id], host };
	const action = (text, name) => rowButton(text, id, () => changeQueue(name, selection, reload));
	return [current === "held" ? action("Release", "release") : [action("Retry", "retry"), action("Hold", "hold")],
		rowButton("Delete", id, () => confirmChange("delete", `the message ${id}`, selection, reload))];
}

function listActions(filters, reload) {
	const isFiltered = Object.keys(filters).length > 0;
	const selection = isFiltered ? filters : { all: true };
	const subject = isFiltered ? "all messages that match these filters" : "all messages";
	const confirmed = (text, action) => button(text, () => confirmChange(action, subject, selection, reload), { kind: "small" });
	return [button("Retry all", () => changeQueue("retry", selection, reload), { kind: "small" }),
		confirmed("Hold all", "hold"), confirmed("Release all", "release"), isFiltered && confirmed("Delete all", "delete")];
}

function lostHostBanner(host) {
	return banner("warning", h("strong", host.copies > 0 ? "This list has copies of a lost host's mail." : "A host is down."), h("p", `${host.name}: ${host.reason}.`),
		host.copies > 0 && h("p", `Another host takes over the copies ${takeoverTime(host)}. Until then, they cannot be changed.`));
}

function stateOf(message, hosts) {
	const age = h("p", quiet(`${duration(message.age_s)} old`));
	if (!message.copy)
		return [state(...STATES[message.state]), age];
	const host = hosts.find(({ name }) => name === message.host);
	const isHeld = message.state === "held";
	return [state(STATES[message.state][0], isHeld ? "Held copy" : "Copy"), age, h("p", quiet(`${isHeld ? "Taken over" : "Sent"} ${takeoverTime(host)}`))];
}

function render(filters, queue, reload) {
	const { messages, hosts } = queue;
	const unknown = problemsOf({ hosts: hosts.filter(host => !isLost(host)) });
	const about = [messages.length < queue.count && `The oldest ${messages.length} are shown.`, ...omissionsOf(queue)].filter(Boolean).join(" ");
	return [unknown.length > 0 && banner("warning", h("strong", "This list is incomplete."), unknown.map(text => h("p", text))),
		hosts.filter(isLost).map(lostHostBanner),
		card(count(queue.count, "message"), { about, actions: messages.some(m => !m.copy) && listActions(filters, reload) },
			!messages.length ? empty("No messages were found.") : table([
				{ title: "Message", kind: "tight", cell: m => [h("p", link(path`/trace?id=${m.id}`, m.id)), h("p", quiet(`${m.host}, ${size(m.size)}`))] },
				{ title: "State", kind: "tight", cell: m => stateOf(m, hosts) },
				{ title: "Envelope", kind: "long", cell: envelopeOf },
				{ kind: "actions", cell: m => !m.copy && messageActions(m, reload) },
			], messages))];
}

export function queuePage({ query }) {
	const results = h("div", { "aria-live": "polite" });
	const { user = "", from = "", to = "", state: wanted = "" } = query;

	function submit(values) {
		const filters = withoutEmpty(values);
		rememberQuery(filters);
		replace(results, loaded(() => get("/queue", filters), (queue, reload) => render(filters, queue, reload)));
	}
	submit({ user, from, to, state: wanted });
	const fields = [field("User", "user", { value: user }), field("Sender", "from", { value: from }),
		field("Recipient or @domain", "to", { value: to }),
		select("State", "state", [["", "Any"], ...Object.entries(STATES).map(([name, [, text]]) => [name, text])], { value: wanted })];
	return [heading("Mail queue", { about: "The mail that Postfix has accepted and not yet delivered, on all hosts." }),
		card(null, {}, h("div.inline", form({ fields, action: "Show", submit }))), results];
}

// What was decided about each message in a trace, and the dialogs that change the rule for its sender.

import { post, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { field, select } from "../shared/form.js";
import { time } from "../shared/format.js";
import { notify, notifyWarning } from "../shared/notice.js";
import { banner, card, quiet, state, table } from "../shared/widgets.js";
import { change, link, rowButton } from "./parts.js";
import { asSentence, OUTCOMES } from "./rules.js";

const MAX_SHOWN = 50;
const FILTERS_REASONS = ["score", "policy", "marked"];
const STORED = ["mail.message.delivered", "mail.message.filed"];

const domainOf = address => address?.match(/@([^@]+)$/)?.[1];
const messageOf = event => event.queue_id ?? event.delivery_id;

// The last decision for each message and recipient, the newest first. Ordinary mail may have only its delivery.
function decisionsOf(events) {
	const decisions = new Map();
	const keyOf = (event, recipient) => `${messageOf(event)} ${recipient}`;

	for (const event of events.filter(({ event }) => event === "mail.message.judged"))
		decisions.set(keyOf(event, event.user ?? event.to), event);
	for (const event of events.filter(({ event, author }) => STORED.includes(event) && author)) {
		if (!decisions.has(keyOf(event, event.user)) && !decisions.has(keyOf(event, event.to)))
			decisions.set(keyOf(event, event.user ?? event.to), { outcome: "accept", ...event });
	}
	return [...decisions.values()].sort((a, b) => b.time.localeCompare(a.time));
}

// The choices for a rule's scope. Each value is the JSON of its members in the request.
function scopeField({ user, to }, needsNetwork) {
	const domain = domainOf(user) ?? domainOf(to);
	const choices = [
		user && !needsNetwork && [{ user }, `The user ${user}`],
		domain && [{ domain }, `The domain ${domain}`],
		[{ site: true }, "The site"],
	];
	return select("For", "scope", choices.filter(Boolean).map(([members, text]) => [JSON.stringify(members), text]));
}

const senderField = ({ author }) => field("Sender", "value", { value: author, required: true, hint: "An address, or a domain with its subdomains." });

async function addRule(action, { value, scope, network }) {
	const { rule } = await post("/rules", { action, value, networks: network && [network], ...JSON.parse(scope) });
	if (rule.no_effect)
		notifyWarning(`The rule was saved, but has no effect: ${rule.no_effect}`);
	else
		notify(`Further mail from ${value} is ${action === "allow" ? "allowed" : "blocked"}.`);
}

function allow(decision) {
	const needsNetwork = decision.verified === "no";
	return change({
		title: "Allow this sender",
		text: needsNetwork ? "Neither SPF nor DKIM confirms this sender, so only the network from which it sends can vouch for its mail."
			: "Its further mail is not treated as spam, if SPF or DKIM confirms the sender.",
		fields: [
			senderField(decision),
			needsNetwork && field("Network", "network", { value: decision.client, required: true, hint: decision.client && "This message came from that address." }),
			needsNetwork && banner("warning", "Make sure that this is the sender's own server. Anybody who sends from there can use the sender's name, and this message may be forged."),
			scopeField(decision, needsNetwork),
		],
		action: "Allow",
		submit: values => addRule("allow", values),
	});
}

function block(decision) {
	return change({
		title: "Block this sender",
		text: "Its further mail is treated as spam.",
		fields: [senderField(decision), scopeField(decision, false)],
		action: "Block",
		submit: values => addRule("block", values),
	});
}

function unblock({ rule, scope, user }) {
	const [members, owner] = scope === "site" ? [{ site: true }, "the site"] : scope === "user" ? [{ user }, user] : [{ domain: scope }, `the domain ${scope}`];
	return change({
		title: "Remove the block",
		text: `Mail from ${rule} is then no longer blocked for ${owner}.`,
		action: "Remove",
		submit: () => remove("/rules", { value: rule, ...members }),
		done: "The block was removed.",
	});
}

function nextStep(decision) {
	const { outcome, reason_code: code, author, rule } = decision;

	if (code === "attachment")
		return link("/rules", "Show the rules");
	if (code === "blocked")
		return rule && rowButton("Remove the block", `of ${rule}`, () => unblock(decision));
	if (FILTERS_REASONS.includes(code))
		return author && rowButton("Allow this sender", author, () => allow(decision));
	return outcome === "accept" && author && rowButton("Block this sender", author, () => block(decision));
}

// Strangers choose these texts, which must not change the direction of their neighbors.
function describeMessage({ author, from, subject, to, user }) {
	return [h("p", h("bdi", author ?? from)), subject && h("p", h("strong", h("bdi", subject))), (to ?? user) && h("p", quiet("for ", h("bdi", to ?? user)))];
}

function describeDecision({ outcome, reason, score, symbols }) {
	return [
		state(...OUTCOMES[outcome] ?? ["notice", outcome]),
		reason && h("p", asSentence(reason)),
		score && h("p", quiet(`Spam score ${score}`, symbols && `: ${symbols}`)),
	];
}

export function decisionsCard(events) {
	const decisions = decisionsOf(events);
	return decisions.length > 0 && card("Decisions", { about: decisions.length > MAX_SHOWN && `These are the newest ${MAX_SHOWN}.` }, table([
		{ title: "Time", kind: "tight", cell: decision => time(decision.time) },
		{ title: "Message", kind: "long", cell: describeMessage },
		{ title: "Decision", kind: "long", cell: describeDecision },
		{ kind: "actions", cell: decision => nextStep(decision) },
	], decisions.slice(0, MAX_SHOWN)));
}

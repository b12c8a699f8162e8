// The rules for mail of the site and of its domains, and a form that tries them.

import { get, path, post, put, remove } from "../shared/api.js";
import { h, replace } from "../shared/dom.js";
import { checkbox, field, form, listOf, select, textArea } from "../shared/form.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { notify, notifyWarning } from "../shared/notice.js";
import { SENDERS_HELP, sendersView } from "../shared/senders.js";
import { rememberQuery } from "../shared/shell.js";
import { badge, banner, button, card, empty, heading, quiet, state, table } from "../shared/widgets.js";
import { devicesSection } from "./devices.js";
import { change, commas, qualified, rowButton, withoutEmpty } from "./parts.js";

const ACTIONS = { allow: ["ok", "Allowed"], block: ["warning", "Blocked"], refuse: ["critical", "Refused"] };
const MAX_VALUES = 50, MAX_USER_SENDERS = 500;
export const OUTCOMES = { accept: ["ok", "Accepted"], junk: ["warning", "Spam"], refuse: ["critical", "Refused"] };
export const asSentence = text => `${text[0].toUpperCase()}${text.slice(1)}.`;

// A domain's administrator has no choice.
function domainField(caller, value) {
	return !caller.domain && field("Only for the domain", "domain", { value, hint: "Optional. Without it, the rule applies to the complete site." });
}

function scopeOf(domain, caller) {
	return domain || caller.domain ? { domain: domain || caller.domain } : { site: true };
}

async function setRules(action, { values, domain, networks }, caller) {
	const list = listOf(values);
	if (!list.length || list.length > MAX_VALUES)
		throw new Error(`Enter 1 to ${MAX_VALUES} entries. The command “roost rule” reads longer lists from a file.`);
	const rules = [];
	for (const value of list) {
		const request = { action, value, networks: networks ? listOf(networks) : undefined, ...scopeOf(domain, caller) };
		try {
			rules.push((await post("/rules", request)).rule);
		} catch (error) {
			throw rules.length ? new Error(`${value}: ${error.message} The entries before it were saved.`) : error;
		}
	}
	const idle = rules.find(rule => rule.no_effect);
	if (idle)
		notifyWarning(`The rule for ${idle.value} was saved, but has no effect: ${idle.no_effect}.`);
	else
		notify(rules.length === 1 ? `The rule for ${rules[0].value} was saved.` : "The rules were saved.");
	return rules;
}

const sendersField = value => textArea("Senders", "values", { value, rows: 2, required: true, spellcheck: "false", hint: "Addresses, or domains with their subdomains, one in each line." });

// RULE has the initial values, if any.
function allowSender(caller, after, rule = {}) {
	return change({
		title: "Allow senders",
		text: "Their mail is not treated as spam, if SPF or DKIM confirms the sender. The rules on attachments and viruses still apply.",
		fields: [sendersField(rule.value), domainField(caller, rule.scope === "domain" ? rule.owner : undefined),
			field("Networks", "networks", { value: rule.last_client, hint: "Optional, for a sender without SPF or DKIM. Name only the sender's own servers, such as 198.51.100.7, because anybody there can use the sender's name." })],
		action: "Allow",
		submit: values => setRules("allow", values, caller),
		after,
	});
}

function blockSender(caller, after) {
	return change({
		title: "Block senders",
		text: "Their mail goes to Junk, and aliases do not forward it.",
		fields: [sendersField(), domainField(caller)],
		action: "Block",
		submit: values => setRules("block", values, caller),
		after,
	});
}

function refuseAttachments(caller, after) {
	return change({
		title: "Refuse attachments",
		text: "Mail with such a file is refused, also if the file is in an archive. Its sender gets an error.",
		fields: [field("Kinds of files", "values", { required: true, hint: "Extensions with commas between them, such as .iso, .docm. The word executables stands for all programs of Windows." }),
			domainField(caller)],
		action: "Refuse",
		submit: values => setRules("refuse", values, caller),
		after,
	});
}

function removeRule({ scope, owner, value }, caller, after) {
	return change({
		title: `Remove the rule for ${value}?`,
		action: "Remove",
		submit: () => remove("/rules", { value, ...scopeOf(scope === "domain" && owner, caller) }),
		done: `The rule for ${value} was removed.`,
		after,
	});
}

function describeRule({ value, networks, no_effect }) {
	return [h("p", h("bdi", value), networks.length > 0 && quiet(" also from ", commas(networks))), no_effect && h("p", quiet(asSentence(no_effect)))];
}

function rulesCard(caller, query) {
	const reload = () => list.reload();
	const list = pagedList({
		route: "/rules",
		search: "Search rules",
		q: query.q,
		onSearch: q => rememberQuery({ q }),
		none: "There are no rules.",
		columns: [
			{ title: "Rule", kind: "tight", cell: rule => rule.no_effect ? badge("warning", `${ACTIONS[rule.action][1]}, no effect`) : badge(...ACTIONS[rule.action]) },
			{ title: "Sender or attachment", kind: "long", cell: describeRule },
			{ title: "For", cell: rule => rule.owner ?? "The site" },
			{ kind: "actions", cell: rule => [rule.last_client && rowButton("Add its network", `to ${rule.value}`, () => allowSender(caller, reload, rule)),
				rowButton("Remove", rule.value, () => removeRule(rule, caller, reload))] },
		],
	});
	return card("Senders and attachments", {
		about: "A user's own list, which is on their page under Filters, wins over their domain's, and that over the site's.",
		actions: [button("Allow senders", () => allowSender(caller, reload)), button("Block senders", () => blockSender(caller, reload)),
			button("Refuse attachments", () => refuseAttachments(caller, reload))],
	}, list);
}

// For the page of a user. Only their own mail is evidence that an entry has no effect.
export function userSendersCard(user, caller) {
	const route = path`/users/${user}/senders`;
	const noteOf = rule => reload => [h("p", quiet(asSentence(rule.no_effect))),
		rowButton("Allow its network", `for ${rule.value}`, () => allowSender(caller, reload, { ...rule, scope: "domain", owner: user.split("@")[1] }))];

	async function fetch() {
		const { items } = await get("/rules", { user, limit: MAX_USER_SENDERS });
		return {
			senders: items.map(({ value, action }) => ({ sender: value, action })),
			notes: new Map(items.filter(rule => rule.last_client).map(rule => [rule.value, noteOf(rule)])),
		};
	}
	return card("Allowed and blocked senders", { about: SENDERS_HELP }, sendersView(route, fetch));
}

function footerView(domain) {
	const route = path`/domains/${domain}/footer`;
	const edit = (text, after) => change({
		title: `Footer of ${domain}`,
		fields: textArea("Text", "text", { value: text, rows: 8, required: true, hint: "Plain text of at most 2000 bytes." }),
		action: "Save",
		submit: values => put(route, values),
		after,
	});
	const end = after => change({ title: `Remove the footer of ${domain}?`, action: "Remove", submit: () => remove(route), done: "The footer was removed.", after });

	return loaded(() => get(route), ({ text, no_effect }, reload) => [
		no_effect && banner("warning", asSentence(no_effect)),
		text ? h("pre", text) : empty(`${domain} has no footer.`),
		h("div.actions", button(text ? "Change footer" : "Add footer", () => edit(text, reload)), text && button("Remove footer", () => end(reload))),
	]);
}

function footerCard(caller) {
	const view = h("div", caller.domain && footerView(caller.domain));
	const choice = !caller.domain && form({
		fields: field("Name of the domain", "domain", { required: true, placeholder: "example.org" }),
		action: "Show footer",
		kind: "",
		submit: ({ domain }) => replace(view, footerView(domain)),
	});
	return card("Footer", { about: "A legal notice under the mail that a domain's users and devices send to other sites. Mail with S/MIME or PGP gets none." }, choice, view);
}

function trialCard(caller) {
	const result = h("div", { "aria-live": "polite" });

	async function submit({ to, unverified, ...values }) {
		replace(result);
		const { recipients } = await get("/rules/test", withoutEmpty({ to: qualified(to, caller), unverified: unverified || null, ...values }));
		replace(result, table([
			{ title: "Recipient", cell: recipient => recipient.target },
			{ title: "Decision", kind: "long", cell: ({ outcome, why }) => [state(...OUTCOMES[outcome]), h("p", asSentence(why))] },
		], recipients));
	}
	const fields = [
		h("div.row", field("From", "from", { required: true, inputmode: "email" }), field("To", "to", { required: true, inputmode: "email" })),
		h("div.row", select("Spam score", "score", [["low", "Low"], ["spam", "Spam"], ["clear-spam", "Clear spam"]]),
			field("Attached file", "attachment"), field("Sending IP address", "client")),
		checkbox("Neither SPF nor DKIM confirms the sender", "unverified"),
	];
	return card("Try a message", { about: "See what would happen to a message from another site. Nothing is sent." }, form({ fields, action: "Try", kind: "", submit }), result);
}

export function rulesPage({ caller, query }) {
	return [heading("Rules"), rulesCard(caller, query), devicesSection(caller), footerCard(caller), trialCard(caller)];
}

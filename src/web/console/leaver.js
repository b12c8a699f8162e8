// The dialog for a person who leaves, and the one that enables a user again.

import { get, patch, path, post, put } from "../shared/api.js";
import { showDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { checkbox, listOf, select, textArea } from "../shared/form.js";
import { badge, facts, quiet, state } from "../shared/widgets.js";
import { change, commas, watchPage, withoutEmpty } from "./parts.js";

const ACCESS = { read: "Can read", write: "Can read and change" };
const REPLY_STATES = { off: ["unknown", "Off"], on: ["ok", "On"], paused: ["warning", "Paused"], inactive: ["warning", "Not being sent now"] };

function leaveFields() {
	return [
		textArea("Forward new mail to", "forward", { rows: 2, spellcheck: "false", autocapitalize: "none",
			hint: "One complete address in each line. They replace the earlier ones." }),
		checkbox("Keep a copy of forwarded mail", "keepsCopy", { checked: true }),
		textArea("Answer new mail with", "reply", { rows: 3, hint: "Each sender gets it at most once in several days." }),
		textArea("Give the old mail to", "share_with", { rows: 2, spellcheck: "false", autocapitalize: "none",
			hint: "One user or group:NAME in each line. All folders appear in their mail programs." }),
		select("Their access", "access", Object.entries(ACCESS)),
	];
}

function leaveBody(values) {
	const forward = listOf(values.forward), share_with = listOf(values.share_with);
	return withoutEmpty({
		forward,
		no_copy: forward.length > 0 && !values.keepsCopy,
		reply: values.reply.trim(),
		share_with,
		access: share_with.length > 0 ? values.access : null,
	});
}

function describeAddresses({ forwarding, forwarding_problem, unknown_addresses, disabled_addresses, pause }) {
	const mark = paused => paused ? badge("warning", "Paused") : !forwarding_problem && badge("ok", "On");
	if (forwarding.length === 0)
		return quiet("Off");
	return [forwarding.map(({ address, paused }) => h("p", mark(paused), " ", address, paused && quiet(`, because ${pause}`))),
		forwarding_problem && h("p", state("warning", forwarding_problem)),
		unknown_addresses.map(address => h("p", state("warning", `No user or alias here has the address ${address}.`))),
		disabled_addresses.map(address => h("p", state("warning", `A disabled user has the address ${address}.`)))];
}

function leaveReport(result) {
	const listed = (label, names) => names?.length > 0 && [label, commas(names)];
	const leftovers = [
		listed("Gets the forwarded mail of", result.forwarders),
		listed(result.reply === "on" ? "Gets and answers the mail of the aliases" : "Gets the mail of the aliases", result.aliases),
		listed("Member of the groups", result.groups),
		listed("Others who may send as this user", result.send_as),
		result.administrator && ["Role", "An administrator, if the user is enabled again"],
		result.device && ["Device", "A device still sends with this address. It is on the page Rules."],
		result.active_script && ["Filter", "It sends nothing. Mail that it discards, rejects or files as spam is neither forwarded nor answered."],
	];
	return [facts([
		["Access", "Ended. Mail is still delivered."],
		["Forwarding", describeAddresses(result)],
		listed("No longer forwarded to", result.removed_forwarding),
		["Reply", [badge(...REPLY_STATES[result.reply]), result.reply === "paused" && quiet(`, because ${result.pause}`)]],
		["Folders are shared with", result.shares?.length > 0 ? result.shares.map(describeShare) : quiet("Nobody")],
	]), leftovers.some(Boolean) && [h("h3", "You may still want to change"), facts(leftovers)]];
}

function describeShare({ who, access, scope }) {
	const rights = ACCESS[access] ?? "Cannot read";
	return h("p", who, quiet(`: ${rights.toLowerCase()} ${scope === "all" ? "all" : "some"} folders`));
}

// The user may be disabled although the request has failed, so the page is reloaded in any case.
export function leaveUser({ name }, reload) {
	return change({
		title: `${name} is leaving`,
		text: "The user is disconnected and cannot log in. Their own forwarding and replies are paused. All fields are optional.",
		fields: leaveFields(),
		action: "End access",
		danger: true,
		submit: values => post(path`/users/${name}/leave`, leaveBody(values)).finally(reload),
		after: result => showDialog(`${name} has left`, leaveReport(result), { kind: "wide" }),
	});
}

// Whatever is set applies afterwards, whether it is a leaver's or an intruder's, so the dialog offers to turn it off first.
export async function enableUser({ name }, reload) {
	const route = path`/users/${name}`;
	const isOnPage = watchPage();
	const [reply, forwarding] = await Promise.all([get(route + "/vacation"), get(route + "/forwarding")]);
	const { addresses, paused_addresses } = forwarding;

	async function submit({ endsForwarding, endsReply }) {
		if (endsForwarding)
			await put(route + "/forwarding", { addresses: [] });
		if (endsReply)
			await put(route + "/vacation", { enabled: false, subject: reply.subject, text: reply.text });
		return patch(route, { disabled: false });
	}
	return isOnPage() && change({
		title: `Enable ${name}?`,
		text: "The user can log in again, and whatever was paused applies again. Others keep their access to the folders.",
		fields: [
			addresses.length > 0 && checkbox("Stop the forwarding", "endsForwarding",
				{ checked: paused_addresses.length < addresses.length, hint: `To ${addresses.join(", ")}` }),
			reply.enabled && checkbox("Stop the out-of-office reply", "endsReply", { checked: !reply.paused }),
		],
		action: "Enable",
		submit,
		done: `${name} is enabled.`,
		after: reload,
	});
}

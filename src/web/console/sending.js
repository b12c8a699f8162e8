// Locking a stolen account, and the hourly limits on recipients.

import { get, path, post, put } from "../shared/api.js";
import { showDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { checkbox, field } from "../shared/form.js";
import { count, number } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { badge, facts, quiet } from "../shared/widgets.js";
import { change, newPasswordField, rowButton } from "./parts.js";

function lockReport(result) {
	const active = result.scripts?.find(script => script.active);
	return [facts([
		["Password", result.password_revoked ? "Revoked" : "Kept outside the cluster. Change it there."],
		["Also revoked", `${count(result.app_passwords_revoked, "application password")} and ${count(result.tokens_revoked, "token")}`],
		["Held in the queue", [count(result.messages_held, "message"), result.queue_notice && h("p", result.queue_notice)]],
		["Forwarding", result.forwarding.length > 0 ? [badge("warning", "Paused"), " ", result.forwarding.map(({ address }) => address).join(", ")] : quiet("Off")],
		["Scripts", result.scripts?.map(({ name }) => name).join(", ") || quiet("None")],
	]), active && [h("p", "The active script:"), h("pre", active.text)]];
}

// The account may be locked although the request has failed, so the page is reloaded in any case.
export function lockUser({ name }, reload) {
	return change({
		title: `Lock ${name}?`,
		text: "This ends all sessions, revokes all passwords and tokens, suspends forwarding and scripts, and holds the user's queued mail. Incoming mail is still stored.",
		action: "Lock account",
		danger: true,
		submit: () => post(path`/users/${name}/lock`).finally(reload),
		after: result => showDialog(`${name} is locked`, lockReport(result), { kind: "wide" }),
	});
}

export function unlockUser({ name, login }, reload) {
	const isExternal = login && login !== "cluster";
	return change({
		title: `Unlock ${name}?`,
		text: "First turn off an intruder's forwarding, out-of-office reply and script in the tab Filters, and remove their deputies in the tab Sharing. Held mail stays in the queue until it is released or deleted.",
		fields: [
			isExternal ? checkbox("I have changed the password in LDAP or SQL", "password_changed", { required: true })
				: newPasswordField("New password", { required: true }),
			checkbox("Keep the forwarding, reply and script", "keep_rules"),
		],
		action: "Unlock",
		submit: values => post(path`/users/${name}/unlock`, values),
		done: `${name} is unlocked.`,
		after: reload,
	});
}

const describeLimit = limit => limit ? `${count(limit, "recipient")} an hour` : "No limit";

function editLimit(route, current, after) {
	return change({
		title: "Change the limit on sending",
		fields: field("Recipients an hour", "limit", {
			type: "number", min: 0, value: current.limit ?? "",
			hint: `0 means no limit. Leave it empty for the site's default (${describeLimit(current.default).toLowerCase()}).`,
		}),
		action: "Save",
		submit: ({ limit }) => put(route, { limit: limit === "" ? null : Number(limit) }),
		done: "The limit was changed.",
		after,
	});
}

// OWNER is the path of a user or a domain.
export function sendLimit(owner, mayChange) {
	const route = owner + "/send-limit";
	return loaded(() => get(route), (current, reload) => {
		const limit = current.limit ?? current.default;
		return facts([["Sending", [describeLimit(limit), limit > 0 && quiet(`, ${number(current.sent)} used`)],
			mayChange && rowButton("Change", "the limit on sending", () => editLimit(route, current, reload))]]);
	});
}

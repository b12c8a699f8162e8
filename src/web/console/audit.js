// The audit log. A job is a record of the same kind, so the pages of jobs use these functions too.

import { showDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { select } from "../shared/form.js";
import { time } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { rememberQuery } from "../shared/shell.js";
import { banner, card, facts, heading, state } from "../shared/widgets.js";
import { rowButton } from "./parts.js";

const OUTCOMES = {
	running: ["notice", "Running"],
	succeeded: ["ok", "Done"],
	failed: ["critical", "Failed"],
	unconfirmed: ["warning", "Unconfirmed"],
	interrupted: ["warning", "Interrupted"],
};
// The inputs that name the subject of a change, the most specific first. A command that was run in a shell has only arguments.
const SUBJECTS = ["user", "alias", "group", "folder", "mailbox", "domain", "name", "address", "server", "frontend", "id", "detail"];
const LISTS = [["", "Administrators' changes"], ["users", "Users' own changes"], ["access", "Ended and refused access, and IMAP"], ["failed_logins", "Failed logins"]];

export const outcome = record => state(...OUTCOMES[record.state] ?? ["unknown", record.state]);

export function subjectOf({ input }) {
	return [...SUBJECTS.map(name => input?.[name]), input?.arguments?.[0]].find(value => typeof value === "string");
}

export function recordFacts(record, moreRows = []) {
	const inputs = Object.entries(record.input ?? {}).map(([name, value]) => `${name}: ${typeof value === "string" ? value : JSON.stringify(value)}`);
	return [record.error && banner("critical", record.error),
		record.state === "interrupted" && banner("warning", "The work ended before it was complete. A part of it may have been done."),
		facts([
			["Input", inputs.length > 0 && inputs.map(line => h("p", h("code", line)))],
			["By", [record.caller, record.address && ` from ${record.address}`, record.token && `, with the token ${record.token}`]],
			["Started", time(record.time)],
			...moreRows,
		])];
}

function showRecord(record) {
	return showDialog(record.summary, recordFacts(record, [["Outcome", outcome(record)], ["Operation", h("code", record.operation)]]), { kind: "wide" });
}

export function auditPage({ caller, query }) {
	const filter = {};
	function onchange({ target }) {
		filter.users = target.value === "users" || null;
		filter.events = filter.users ? null : target.value || null;
		list.restart();
	}
	const list = pagedList({
		route: "/audit",
		query: filter,
		tools: select("Show", "list", LISTS.filter(([name]) => name !== "users" || caller.role === "admin"), { onchange }),
		search: "Search the audit log",
		q: query.q,
		onSearch: q => rememberQuery({ q }),
		none: "Nothing has been recorded yet.",
		columns: [
			{ title: "Action", cell: record => record.operation.startsWith("roost ") ? h("code", record.operation) : record.summary },
			{ title: "Subject", cell: subjectOf },
			{ title: "Account", cell: record => [record.caller ?? "Unknown", filter.events && record.address && ` from ${record.address}`] },
			{ title: "Outcome", kind: "tight", cell: record => [outcome(record), filter.events && record.input.count > 1 && ` ${record.input.count} times`] },
			{ title: "Time", kind: "tight", cell: record => time(record.time) },
			{ kind: "actions", cell: record => rowButton("Details", `of ${record.summary}`, () => showRecord(record)) },
		],
	});
	return [heading("Audit log", { about: "Who has done what, newest first." }), card(null, {}, list)];
}

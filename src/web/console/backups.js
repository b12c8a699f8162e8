// The age of each server's last backup, and of its last restore test.

import { get } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { duration, time } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { card, heading, quiet, state, table } from "../shared/widgets.js";

// A daily backup, and time for it to run.
const RECENT_SECONDS = 36 * 3600;

function age(backup) {
	const seconds = backup.age_seconds;
	if (backup.out_of_reach && seconds !== null)
		return state("critical", "Out of reach");
	if (backup.state === "failed")
		return state("critical", "The last run failed");
	if (seconds === null)
		return state("warning", "Never");
	return state(seconds > RECENT_SECONDS ? "warning" : "ok", seconds < 60 ? "Just now" : `${duration(seconds)} ago`);
}

function restoreTest({ restore_test: test }) {
	if (!test)
		return quiet("Not tested yet");
	if (test.state === "passed")
		return ["Passed ", time(test.last_passed)];
	return [state("critical", "Failed"), h("p", test.error), test.last_passed && h("p", "Last passed ", time(test.last_passed))];
}

const watch = render => loaded(() => get("/backups"), ({ items }) => render(items), { everyMs: 30000 });

export function backupSummary() {
	return watch(backups => h("ul.lines", backups.map(backup => h("li", h("strong", backups.length > 1 ? backup.server : "All mail"), age(backup)))));
}

function run(details) {
	return details && [time(details.time), quiet(` on ${details.member}`), h("p", details.error ?? h("code", details.directory))];
}

export function backupsPage() {
	const about = ["Replication also copies mistakes, so each server needs backups. They are made by ", h("code", "roost backup"), " on a member."];
	return [heading("Backups", { about }), card(null, {}, watch(backups => table([
		backups.length > 1 && { title: "Server", kind: "tight", cell: backup => h("strong", backup.server) },
		{ title: "Age", kind: "tight", cell: age },
		{ title: "Restore test", cell: restoreTest },
		{ title: "Last success", cell: backup => run(backup.last_success) ?? quiet("None") },
		{ title: "Last failure", cell: backup => run(backup.last_failure) ?? quiet("None") },
	], backups)))];
}

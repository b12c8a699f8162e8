// The moves that are in progress, the list of jobs, and the page of one job.

import { get, path, post, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { ago, size, time } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { button, card, empty, heading, quiet, table } from "../shared/widgets.js";
import { outcome, recordFacts, subjectOf } from "./audit.js";
import { change, link, rowButton, showJob, userLink } from "./parts.js";

const EVERY_MS = 2000;

function progressBar(done, total, text) {
	return h("span.usage", text, h("progress", { max: total, value: done, "aria-label": "Progress" }));
}

function moveProgress(move) {
	const { copied_bytes: done, total_bytes: total } = move;
	return [total > 0 && progressBar(done, total, h("span", size(done), quiet(` of ${size(total)}`))),
		move.note && h("p.hint", move.note),
		move.waits_for.length > 0 && h("p.hint", `Waiting for ${move.waits_for.join(", ")}`),
		move.down.length > 0 && h("p.hint", `Down: ${move.down.join(", ")}`)];
}

function describeMove({ action, source, target, new_name }) {
	return action === "move" ? `From ${source} to ${target}` : action === "rename" ? `Rename to ${new_name}` : "Delete";
}

function cancelMove({ user, mailbox, source }, reload) {
	return change({
		title: `Stop moving ${user ?? mailbox}?`,
		text: `The mail stays on ${source}.`,
		action: "Stop the move",
		submit: () => remove(user ? path`/users/${user}/move` : path`/shared-folders/${mailbox}/move`),
		done: "The move is stopped.",
		after: reload,
	});
}

function moveTable({ items }, reload) {
	const canStop = move => move.action === "move" && !move.moved;
	return !items.length ? empty("No move is in progress. You can start one on a user's page.") : table([
		{ title: "User or folder", cell: move => move.user ? userLink(move.user) : move.mailbox },
		{ title: "Change", cell: describeMove },
		{ title: "Progress", cell: moveProgress },
		{ kind: "actions", cell: move => canStop(move) && rowButton("Stop", `moving ${move.user ?? move.mailbox}`, () => cancelMove(move, reload)) },
	], items, move => move.mailbox);
}

function rebalance() {
	return change({
		title: "Rebalance the servers?",
		text: "Users move from the fullest servers to the emptiest ones. They can keep working, but this can take a long time.",
		action: "Rebalance",
		submit: () => post("/rebalance"),
		after: showJob,
	});
}

function jobProgress({ state, progress }) {
	return state === "running" && progress?.total > 0 &&
		progressBar(progress.done, progress.total, `${Math.floor(100 * progress.done / progress.total)}%`);
}

export function jobsPage({ caller }) {
	const jobs = pagedList({
		route: "/jobs",
		none: "No job has been started.",
		limit: 20,
		everyMs: EVERY_MS,
		keyOf: job => job.id,
		columns: [
			{ title: "Job", cell: job => link(path`/jobs/${job.id}`, job.summary) },
			{ title: "Subject", cell: subjectOf },
			{ title: "State", kind: "tight", cell: job => jobProgress(job) || outcome(job) },
			{ title: "Started by", cell: job => job.caller },
			{ title: "Started", kind: "number", cell: job => ago(job.time) },
		],
	});
	if (caller.role !== "admin")
		return [heading("Jobs"), card(null, {}, jobs)];
	return [heading("Moves and jobs", { actions: button("Rebalance", rebalance) }),
		card("Moves in progress", {}, loaded(() => get("/moves"), moveTable, { everyMs: EVERY_MS })), card("Jobs", {}, jobs)];
}

function stopJob(job, after) {
	return change({
		title: "Stop this job?",
		text: "What it has done stays done, and moves that have begun continue.",
		action: "Stop the job",
		submit: () => post(path`/jobs/${job.id}/cancel`),
		after,
	});
}

function jobDetails(job, reload) {
	const user = job.state === "succeeded" && (job.result?.user ?? job.input?.user);
	const actions = [job.state === "running" && rowButton("Stop", "this job", () => stopJob(job, reload)),
		user && link(path`/users/${user}`, "Open the user")];

	return [card(job.summary, { actions }, h("p", { role: "status" }, outcome(job)), jobProgress(job), recordFacts(job, [["Finished", time(job.finished)]])),
		job.output?.length > 0 && card("Output", {}, h("pre", job.output.join("\n")))];
}

export function jobPage({ names: [id] }) {
	return [heading("Job", { parent: link("/jobs", "All jobs") }),
		loaded(() => get(path`/jobs/${id}`), jobDetails, { everyMs: 1000, isFinal: job => job.state !== "running" })];
}

// The overview: the cluster's problems, its hosts, servers and frontends, and the latest events.

import { get, path, post, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { clock, count, duration, number, percent, size } from "../shared/format.js";
import { icon } from "../shared/icons.js";
import { loaded } from "../shared/load.js";
import { badge, card, facts, heading, quiet, state, table } from "../shared/widgets.js";
import { backupSummary } from "./backups.js";
import { recentEvents } from "./events.js";
import { graphsCard } from "./graphs.js";
import { hostsCard } from "./hosts.js";
import { mailPathCard } from "./mail-path.js";
import { change, link, rowButton, showJob } from "./parts.js";
import { problemDetails, problemList } from "./problems.js";

const EVERY_MS = 3000;
const MEMBER_STATES = { "in-sync": ["ok", "In sync"], behind: ["warning", "Behind"], down: ["critical", "Down"] };

const optional = (value, format) => value === null ? quiet("–") : format(value);

// The problem whose title is the headline. Notices have none.
const worstProblem = ({ problems: [first] }) => first?.severity === "notice" ? undefined : first;

// A site on one host has nothing to tell apart, so it is described without the cluster's terms.
const isSingle = ({ servers, frontends }) => servers.length === 1 && servers[0].members.length === 1 && frontends.length === 1;

const servedShare = ({ requests }) => requests?.total > 0 &&
	`${percent(requests.served, requests.total)}% of ${count(requests.total, "request")} served in time in the last minute`;

function verdict(status) {
	const { severity, title, effect, time, servers, frontends, directory } = status;
	const worst = worstProblem(status);
	const extent = isSingle(status) ? "One copy of the mail" : `${count(servers.length, "server")} and ${count(frontends.length, "frontend")}`;
	return h("section.verdict", { class: severity }, icon(severity),
		h("div", h("span.unseen", { role: "status" }, `State of the cluster: ${severity}`), h("h2", title),
			worst && [h("p", h("strong", effect)), problemDetails(worst)],
			servedShare(status) && h("p", servedShare(status)),
			h("p.quiet", `${extent}, checked at ${clock(time)}`)),
		!(isSingle(status) && directory.up) && state(directory.up ? "ok" : "critical", directory.up ? "Directory is up" : "Directory is down"));
}

function failOver(server, reload) {
	return change({
		title: `Fail over ${server.name}?`,
		text: `${server.master} hands over to a replica that is in sync. Clients notice a short pause, and no mail is lost.`,
		action: "Fail over",
		submit: () => post(path`/servers/${server.name}/failover`),
		done: result => `${result.master} is now the master of ${server.name}.`,
		after: reload,
	});
}

function drain(server) {
	return change({
		title: `Drain ${server.name}?`,
		text: "All of its users and shared folders move to the other servers, and it gets no new users. This can take a long time.",
		action: "Drain",
		danger: true,
		submit: () => post(path`/servers/${server.name}/drain`),
		after: showJob,
	});
}

function undrain(server, reload) {
	return change({
		title: `Undrain ${server.name}?`,
		text: "It gets new users again. Users who have moved away stay where they are.",
		action: "Undrain",
		submit: () => post(path`/servers/${server.name}/undrain`),
		done: `${server.name} accepts new users.`,
		after: reload,
	});
}

function memberState(member, server) {
	if (member.role === "master" && member.state !== "down" && server.serving !== true)
		return server.serving === false ? state("critical", "Not serving") : state("unknown", "Unknown");
	const [tone, text] = MEMBER_STATES[member.state] ?? ["unknown", "Unknown"];
	if (member.role === "master" && tone === "ok")
		return state(tone, "Master");
	return state(tone, member.state === "behind" && member.lag ? `Behind by ${number(member.lag)}` : text);
}

function freeDisk({ disk_free_bytes: free, disk_bytes: total }) {
	return optional(free, () => [size(free), total > 0 && quiet(` ${Math.floor(100 * free / total)}%`)]);
}

function serverCard(server, status, reload) {
	const canFailOver = server.master && server.members.some(member => member.role === "replica" && member.state === "in-sync");
	const title = [server.name, " ", server.drained && badge("notice", "Drained"), server.serving === false && badge("critical", "Not serving")];
	const actions = status.directory.up && [
		server.drained ? rowButton("Undrain", server.name, () => undrain(server, reload))
			: status.servers.length > 1 && rowButton("Drain", server.name, () => drain(server)),
		canFailOver && rowButton("Fail over", server.name, () => failOver(server, reload))];
	const archived = server.archived_bytes > 0 ? `, ${size(server.archived_bytes)} archived` : "";
	const about = server.mailboxes !== null && count(server.mailboxes, "mailbox", "mailboxes") + archived;

	return h("div", { "data-key": server.name }, card(title, { about, actions }, table([
		{ title: "Member", cell: member => h("strong", { title: member.address }, member.name) },
		{ title: "State", kind: "tight", cell: member => memberState(member, server) },
		{ title: "Free disk", kind: "tight", cell: freeDisk },
		{ title: "Up for", kind: "tight", cell: member => optional(member.uptime_seconds, duration) },
		{ title: "Version", cell: member => optional(member.version, String) },
	], server.members)));
}

function forgetFrontend({ name }, reload) {
	return change({
		title: `Forget ${name}?`,
		text: "It is no longer reported as down. It is listed again when it starts.",
		action: "Forget",
		submit: () => remove(path`/frontends/${name}`),
		done: `${name} is forgotten.`,
		after: reload,
	});
}

function frontendCard({ frontends, directory, hosts }, reload) {
	// A frontend of the plan leaves with its host.
	const canForget = ({ name, up }) => !up && !hosts?.some(host => host.frontend === name);
	return card("Frontends", {}, table([
		{ title: "Frontend", cell: frontend => h("strong", frontend.name) },
		{ title: "State", kind: "tight", cell: frontend => frontend.up ? state("ok", "Up") : state("critical", "Down") },
		{ title: "Address", cell: frontend => optional(frontend.address, String) },
		{ title: "Sessions", cell: frontend => optional(frontend.sessions, number) },
		{ title: "Deliveries", cell: frontend => optional(frontend.deliveries, number) },
		{ title: "Up for", kind: "tight", cell: frontend => optional(frontend.uptime_seconds, duration) },
		{ title: "Version", cell: frontend => optional(frontend.version, String) },
		directory.up && frontends.some(canForget) &&
			{ kind: "actions", cell: frontend => canForget(frontend) && rowButton("Forget", frontend.name, () => forgetFrontend(frontend, reload)) },
	], frontends, frontend => frontend.name));
}

function singleCard({ servers: [server], frontends: [frontend] }) {
	const [member] = server.members;
	const running = isUp => isUp === null ? state("unknown", "Unknown") : isUp ? state("ok", "Running") : state("critical", "Not running");
	const detail = (value, format) => value !== null && quiet(`, ${format(value)}`);

	return card("Your site", {}, facts([
		["Mail storage", [running(server.serving), detail(server.mailboxes, n => count(n, "mailbox", "mailboxes"))]],
		["Access for clients", [running(frontend.up), detail(frontend.sessions, n => count(n, "session"))]],
		["Free disk", freeDisk(member)],
		server.archived_bytes > 0 && ["Archived", size(server.archived_bytes)],
		["Up for", optional(member.uptime_seconds, duration)],
		["Version", optional(member.version, String)],
	]));
}

function render(status, reload) {
	return [verdict(status), problemList(status.problems.slice(worstProblem(status) ? 1 : 0)), hostsCard(status),
		isSingle(status) ? singleCard(status) : [
			h("div.columns.servers", status.servers.map(server => serverCard(server, status, reload))),
			status.frontends.length > 0 && frontendCard(status, reload),
		mailPathCard(status)]];
}

export function clusterPage() {
	return [heading("Overview"),
		loaded(() => get("/status", {}, { timeoutMs: 20000 }), render, { everyMs: EVERY_MS }),
		graphsCard(),
		h("div.columns.uneven",
			card("Latest events", { actions: link("/events", "All events") }, recentEvents()),
			card("Last backups", { actions: link("/backups", "Details") }, backupSummary()))];
}

// The overview's card of the hosts in the site's plan.

import { h } from "../shared/dom.js";
import { card, quiet, state, table } from "../shared/widgets.js";

const STATES = {
	up: ["ok", "Up"],
	down: ["critical", "Down"],
	maintenance: ["notice", "In maintenance"],
	invited: ["warning", "Invited"],
	behind: ["notice", "Behind the plan"],
};

// A host that runs is not green while it has a problem.
function hostState(host) {
	const [tone, text] = STATES[host.state] ?? ["unknown", "Unknown"];
	const hasProblem = host.severity === "warning" || host.severity === "critical";
	return state(hasProblem && tone !== "critical" ? host.severity : tone, hasProblem && tone === "ok" ? "Up, with a problem" : text);
}

const roles = ({ members, frontend, mupdate, backups }) =>
	[...members.map(member => member.name), frontend, mupdate && "directory", backups && "backups"].filter(Boolean).join(", ");

export function hostsCard({ hosts }) {
	return hosts?.length > 0 && card("Hosts", {}, table([
		{ title: "Host", cell: host => h("strong", host.name) },
		{ title: "State", kind: "tight", cell: hostState },
		{ title: "Roles", cell: roles },
		{ title: "Addresses", cell: host => host.addresses.join(", ") || quiet("–") },
	], hosts, host => host.id));
}

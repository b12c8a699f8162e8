// The dialog that creates a team's mailbox: a user without a password, and a group that works in it.

import { path, post, put } from "../shared/api.js";
import { checkbox, field, listOf, textArea } from "../shared/form.js";
import { READ_STATE_HINT, setAccess } from "../shared/sharing.js";
import { change, go, qualified, withoutEmpty } from "./parts.js";

const isGroup = who => who.startsWith("group:");

function teamFields(domain) {
	return [
		field("Address", "name", { required: true, hint: domain ? `@${domain} is added if you leave it out.` : "For example info or info@example.com." }),
		field("Display name", "display_name", { autocapitalize: "words" }),
		textArea("Members", "members", { required: true, rows: 4, spellcheck: "false",
			hint: "One user in each line. They become a group with the mailbox's name. Write an existing group as group:NAME." }),
		checkbox("They may move and delete mail", "writes", { checked: true }),
		checkbox("They may send as this address", "sends", { checked: true }),
		checkbox("Share the read state", "sharesReadState", { checked: true, hint: READ_STATE_HINT }),
		textArea("Automatic reply (optional)", "reply", { rows: 3 }),
	];
}

// MADE has what earlier attempts of the dialog have created, so that a mistake can be corrected there.
async function createTeam(values, domain, made) {
	const name = qualified(values.name, { domain });
	const members = listOf(values.members).map(who => qualified(who, { domain: name.split("@")[1] }));
	const users = members.filter(who => !isGroup(who));
	const groups = members.filter(isGroup);

	if (members.length === 0)
		throw new Error("Enter at least one member.");
	if (made.typedName && made.typedName !== name)
		throw new Error(`${made.typedName} was created already. Keep that address, and rename it afterwards.`);
	made.user ??= await post("/users", withoutEmpty({ name, display_name: values.display_name }));
	made.typedName = name;
	if (users.length > 0) {
		made.group ??= await post("/groups", { name: made.user.name });
		await post(path`/groups/${made.group.name}/members`, { members: users });
		groups.push("group:" + made.group.name);
	}

	const base = path`/users/${made.user.name}`;
	for (const group of groups)
		await setAccess(base, group, { access: values.writes ? "write" : "read", scope: "all", sends: values.sends });
	if (values.sharesReadState)
		await put(base + "/read-state", { read_state: "shared" });
	if (values.reply.trim())
		await put(base + "/vacation", { enabled: true, text: values.reply });
	return made.user;
}

// DOMAIN, if given, is added to a name that has none.
export function createTeamMailbox(caller, domain = caller.domain) {
	const made = {};

	function explain(error) {
		throw made.user ? new Error(`${error.message} The mailbox ${made.user.name} exists, but is not set up yet.`) : error;
	}
	return change({
		title: "New team mailbox",
		text: "The members find it beside their own folders. It has no password.",
		fields: teamFields(domain),
		action: "Create mailbox",
		submit: values => createTeam(values, domain, made).catch(explain),
		done: user => `${user.name} was created.`,
		after: user => go(path`/users/${user.name}/sharing`),
	});
}

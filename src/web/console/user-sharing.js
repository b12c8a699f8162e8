// Who can open a user's folders and send as them.

import { path } from "../shared/api.js";
import { peopleCard, teamworkCard } from "../shared/sharing.js";
import { link, rowButton, userLink } from "./parts.js";
import { describeReply, editReply } from "./user-scripts.js";
import { userTabs } from "./user-tabs.js";

function nameOf(who) {
	if (who.startsWith("group:"))
		return link(path`/groups/${who.slice("group:".length)}`, who);
	return who === "anyone" ? who : userLink(who);
}

export function userSharingPage({ names: [user] }) {
	const base = path`/users/${user}`;
	const replyRow = (reply, reload) => ["Automatic reply", describeReply(reply), rowButton("Change", "the reply", () => editReply(user, reply, reload))];
	return [userTabs(user, "/sharing"), peopleCard(base, user, nameOf), teamworkCard(base, replyRow)];
}

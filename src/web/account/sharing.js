// The view in which a user names a deputy, and sees who can open their folders.

import { h } from "../shared/dom.js";
import { peopleCard, teamworkCard } from "../shared/sharing.js";
import { heading } from "../shared/widgets.js";
import { vacationSummary } from "./rules.js";

const replyRow = reply => ["Automatic reply", vacationSummary(reply), h("a", { href: "#/out-of-office" }, "Change the reply")];

export function showSharing({ caller }) {
	return [heading("Sharing", { about: "Let a colleague read your mail, or answer for you, without your password." }),
		peopleCard("/account", caller.name), teamworkCard("/account", replyRow)];
}

// The views for the out-of-office reply, forwarding, and allowed and blocked senders. The API has times; the user chooses days in their own time zone.

import { get, put } from "../shared/api.js";
import { h, replace } from "../shared/dom.js";
import { checkbox, field, form, listOf, textArea } from "../shared/form.js";
import { day } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { notify } from "../shared/notice.js";
import { SENDERS_HELP, sendersView } from "../shared/senders.js";
import { badge, banner, card, heading } from "../shared/widgets.js";

const PROBLEMS = {
	forbidden: "Your provider does not allow this.",
	no_mta: "The mail server is not set up to send mail. Please ask your administrator.",
	old_server: "The mail server needs an update for this. Please ask your administrator.",
	no_mailbox: "This account has no mailbox.",
	unreachable: "Your mailbox cannot be reached right now. Please try again later.",
};

const spamNote = () => ["Spam is not forwarded, and your filters do not run on it. To keep somebody's mail out of Junk, ", h("a", { href: "#/senders" }, "allow the sender"), "."];

function problemOf({ problem_code, max_addresses }) {
	return problem_code === "forbidden" && max_addresses > 0 ? `Your provider limits the number of addresses to ${max_addresses}.` : PROBLEMS[problem_code];
}

// A view with the state of the setting at ROUTE, and a form whose first control turns it on. A setting that cannot work can still be turned off.
function settingView({ route, isOn, summarize, switchLabel, fields, bodyOf }) {
	return loaded(() => get(route), setting => {
		if (setting.problem && !isOn(setting))
			return banner("notice", problemOf(setting));
		const state = h("div", { role: "status" });
		const details = h("fieldset.stack", { disabled: !isOn(setting) }, fields(setting));
		const onchange = ({ target }) => details.disabled = !target.checked;
		const showState = now => replace(state, h("p", summarize(now)), now.problem && banner("warning", problemOf(now)));

		async function submit(values) {
			showState(await put(route, bodyOf(values, setting)));
			notify("Saved.");
		}
		showState(setting);
		state.classList.add("stack");
		return [state, card(null, {}, form({ fields: [checkbox(switchLabel, "enabled", { checked: isOn(setting), onchange }), details], action: "Save", submit }))];
	});
}

// The value of a date field for the local day of WHEN.
function dateOf(when) {
	const date = new Date(when);
	return new Date(date - date.getTimezoneOffset() * 60000).toISOString().slice(0, 10);
}

// The local midnight that is DAYS after the start of DATE.
function midnight(date, days) {
	const time = new Date(date + "T00:00");
	time.setDate(time.getDate() + days);
	return time.toISOString();
}

const lastMoment = end => new Date(end) - 1;

export function vacationSummary({ enabled, start, end, problem }) {
	if (!enabled)
		return "Automatic replies are off";
	if (end && new Date(end) <= Date.now())
		return ["Automatic replies ended on ", day(lastMoment(end))];
	if (problem)
		return [badge("warning", "On"), " Replies may not be sent"];
	if (start && new Date(start) > Date.now())
		return [badge("notice", "Planned"), " Replies begin on ", day(start)];
	return [badge("ok", "On"), " Replies are sent", end && [" until ", day(lastMoment(end))]];
}

function vacationFields({ subject, text, start, end }) {
	return [
		h("div.row", field("First day (optional)", "first", { type: "date", max: "9998-12-31", value: start && dateOf(start) }),
			field("Last day (optional)", "last", { type: "date", max: "9998-12-31", value: end && dateOf(lastMoment(end)) })),
		field("Subject (optional)", "subject", { value: subject, autocapitalize: "sentences", spellcheck: "true" }),
		textArea("Message", "text", { value: text, rows: 7, required: true,
			hint: "Each person gets it at most once in several days. Mailing lists get no reply." }),
	];
}

// A time that was not set on this page is kept unless its day is changed.
function vacationBody({ enabled, subject, text, first, last }, { start, end }) {
	if (enabled && first && last && last < first)
		throw new Error("The last day is before the first day.");
	if (enabled && last && last < dateOf(Date.now()))
		throw new Error("The last day is in the past.");
	return { enabled, subject, text,
		start: !first ? null : start && first === dateOf(start) ? start : midnight(first, 0),
		end: !last ? null : end && last === dateOf(lastMoment(end)) ? end : midnight(last, 1) };
}

export function showVacation() {
	return [heading("Out of office", { about: "Answer mail automatically while you are away." }), settingView({
		route: "/account/vacation", isOn: setting => setting.enabled, summarize: vacationSummary,
		switchLabel: "Send automatic replies", fields: vacationFields, bodyOf: vacationBody,
	})];
}

export function forwardingSummary({ addresses, problem, problem_code }) {
	if (addresses.length === 0)
		return "Your mail is not forwarded";
	if (problem_code === "forbidden")
		return [badge("warning", "Stopped"), " Mail is not forwarded to ", addresses.join(", ")];
	return [badge(problem ? "warning" : "ok", "On"), problem ? " Mail may not reach " : " Mail is forwarded to ", addresses.join(", ")];
}

function forwardingFields({ addresses, keep_copy, max_addresses }) {
	return [
		textArea("Forward to", "addresses", { value: addresses.join("\n"), rows: 3, required: true, inputmode: "email", autocapitalize: "none",
			spellcheck: "false", placeholder: "name@example.org", hint: max_addresses > 1 && `One address in each line, up to ${max_addresses}.` }),
		checkbox("Keep a copy in my inbox", "keep_copy", { checked: keep_copy, hint: "Mail that your filters put into folders always stays here too." }),
	];
}

function forwardingBody({ enabled, addresses, keep_copy }) {
	if (enabled && listOf(addresses).length === 0)
		throw new Error("Enter an address.");
	return { addresses: enabled ? listOf(addresses) : [], keep_copy };
}

export function showForwarding() {
	return [heading("Forwarding", { about: ["Send new mail on to another address. ", spamNote()] }), settingView({
		route: "/account/forwarding", isOn: setting => setting.addresses.length > 0, summarize: forwardingSummary,
		switchLabel: "Forward my mail", fields: forwardingFields, bodyOf: forwardingBody,
	})];
}

export function showSenders() {
	return [heading("Senders", { about: [SENDERS_HELP, " Your filters do not run on spam, so make exceptions here."] }), card(null, {}, sendersView("/account/senders"))];
}

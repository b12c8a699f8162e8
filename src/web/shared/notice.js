// Shows the outcome of an action in a corner of the window, and announces it to screen readers.

import { h, recoverFocus } from "./dom.js";
import { icon } from "./icons.js";

const SHOWN_MS = 6000;
const MAX_SHOWN = 3;
const region = document.body.appendChild(h("div.notices", { role: "status", "aria-atomic": "false" }));

function show(tone, text) {
	const dismiss = () => {
		notice.remove();
		recoverFocus();
	};
	const notice = h("div.toast", { class: tone }, icon(tone), h("p", text),
		h("button.plain", { type: "button", "aria-label": "Dismiss", onclick: dismiss }, icon("close")));

	if (region.childElementCount === MAX_SHOWN)
		region.firstChild.remove();
	return region.appendChild(notice);
}

export function notify(text) {
	const notice = show("ok", text);
	setTimeout(() => notice.remove(), SHOWN_MS);
}

// An error stays until it is dismissed.
export function notifyError(error) {
	show("critical", error.message);
}

// So does a warning, unless the caller removes the returned element.
export function notifyWarning(text) {
	return show("warning", text);
}

// Modal dialogs. The browser keeps the focus inside, closes them with Escape, and then returns the focus.

import { beginNewChange } from "./api.js";
import { h, newId, recoverFocus } from "./dom.js";
import { form } from "./form.js";
import { notifyError } from "./notice.js";

// CONTENT is a function that receives close(result). The promise gives that result, or undefined after Escape.
export function openDialog(title, content, { kind } = {}) {
	return new Promise(resolve => {
		const id = newId();
		const dialog = h("dialog", { class: kind, "aria-labelledby": id }, h("h2", { id }, title));
		const close = result => {
			dialog.close();
			dialog.remove();
			recoverFocus();
			resolve(result);
		};

		dialog.onclose = () => close();
		dialog.append(h("div.stack", content(close)));
		document.body.appendChild(dialog).showModal();
	});
}

// Shows CONTENT until the user closes it.
export function showDialog(title, content, options) {
	return openDialog(title, close => [content, h("div.actions", h("button", { type: "button", onclick: () => close() }, "Close"))], options);
}

// A form in a dialog; without FIELDS it is a confirmation, and Cancel has the focus. It stays open until SUBMIT succeeds.
// The promise gives the result of SUBMIT (true if it has none), or undefined if the user cancels.
// A request that was sent cannot be cancelled, so its outcome is reported even if the dialog was closed before.
export async function formDialog({ title, text, fields, action, submit, danger, kind, focusesCancel }) {
	const attempt = async values => await submit(values) ?? true;
	let pending = null;

	beginNewChange();
	const result = await openDialog(title, close => form({
		fields: [text && h("p", text), fields],
		action,
		kind: danger ? "primary danger" : "primary",
		buttons: h("button", { type: "button", autofocus: focusesCancel, onclick: () => close() }, "Cancel"),
		submit: values => (pending = attempt(values)).then(close).finally(() => pending = null),
	}), { kind });
	return result ?? pending?.catch(notifyError);
}

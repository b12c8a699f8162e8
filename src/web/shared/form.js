// Forms with labeled fields. A form shows the error of a failed request and keeps what was typed.

import { h, newId, replace } from "./dom.js";
import { banner } from "./widgets.js";

function labeled(label, control, hint) {
	control.id = newId();
	if (hint)
		control.setAttribute("aria-describedby", control.id + "-hint");
	return h("div.field", h("label", { for: control.id }, label), control, hint && h("p.hint", { id: control.id + "-hint" }, hint));
}

// Options other than HINT are attributes of the control, such as type, value and required.
export function field(label, name, { hint, ...attributes } = {}) {
	return labeled(label, h("input", { name, autocomplete: "off", autocapitalize: "none", spellcheck: "false", ...attributes }), hint);
}

export function textArea(label, name, { hint, value, ...attributes } = {}) {
	return labeled(label, h("textarea", { name, rows: 5, ...attributes }, value), hint);
}

// CHOICES are [value, text] pairs.
export function select(label, name, choices, { hint, value, ...attributes } = {}) {
	const options = choices.map(([choice, text]) => h("option", { value: choice, selected: choice === value }, text));
	return labeled(label, h("select", { name, ...attributes }, options), hint);
}

export function checkbox(label, name, { hint, ...attributes } = {}) {
	return h("label.check", h("input", { type: "checkbox", name, ...attributes }), h("span", label, hint && h("span.hint", hint)));
}

// The items of a text that has one in each line, or commas between them.
export function listOf(text) {
	return text.split(/[\n,]/).map(item => item.trim()).filter(Boolean);
}

function valuesOf(element) {
	const valueOf = ({ type, checked, value }) => type === "checkbox" ? checked : type === "text" ? value.trim() : value;
	return Object.fromEntries([...element.querySelectorAll("[name]")].map(control => [control.name, valueOf(control)]));
}

// SUBMIT receives {name: value} and may throw. ACTION is the text of the button, and BUTTONS come before it.
export function form({ fields, action, submit, kind = "primary", buttons }) {
	const problem = h("div.problem", { role: "alert" });
	const submitButton = h("button", { type: "submit", class: kind }, action);

	async function onsubmit(event) {
		event.preventDefault();
		if (submitButton.ariaBusy)
			return;
		submitButton.ariaBusy = "true";
		replace(problem);
		try {
			await submit(valuesOf(event.target));
		} catch (error) {
			replace(problem, banner("critical", error.message));
		}
		submitButton.ariaBusy = null;
	}
	return h("form", { method: "post", onsubmit }, fields, problem, h("div.actions", buttons, submitButton));
}

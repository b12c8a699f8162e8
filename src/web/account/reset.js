// The form behind a reset link. It comes before the login, and the link's secret is in the fragment of the URL.

import { post } from "../shared/api.js";
import { h, replace } from "../shared/dom.js";
import { field, form } from "../shared/form.js";
import { banner, button } from "../shared/widgets.js";

const PREFIX = "#/reset/";
const TITLE = "Choose a new password";

function resetForm(secret, { name, min_length }, done) {
	const newPassword = (label, key, hint) => field(label, key, { type: "password", autocomplete: "new-password", required: true, minlength: min_length, hint });

	async function submit({ password, again }) {
		if (password !== again)
			throw new Error("The two new passwords are not the same.");
		await post("/password-reset", { secret, password });
		done();
	}
	return h("div.card", form({
		fields: [field("Account", "name", { value: name, readonly: true, autocomplete: "username" }),
			newPassword("New password", "password", `At least ${min_length} characters. Several unrelated words make a good password.`),
			newPassword("New password again", "again")],
		action: "Set password",
		submit,
	}));
}

// If the URL is a reset link, the promise is fulfilled when the user leaves its form. Otherwise it is fulfilled immediately.
export async function followResetLink() {
	addEventListener("hashchange", () => location.hash.startsWith(PREFIX) && location.reload());
	if (!location.hash.startsWith(PREFIX))
		return;
	const secret = location.hash.slice(PREFIX.length);
	const main = h("main.login");

	function show(...content) {
		replace(main, h("img", { src: "/shared/icon.svg", alt: "", width: 44, height: 44 }), h("h1", TITLE), content);
		main.querySelector("input[type=password], button").focus();
	}
	document.title = TITLE;
	document.body.prepend(main);
	await new Promise(leave => {
		const end = (tone, text) => show(h("div", { role: "alert" }, banner(tone, text)), h("div.actions", button("Go to the login", leave, { kind: "primary" })));

		post("/password-reset/check", { secret }).then(
			link => show(resetForm(secret, link, () => end("ok", "Your password was changed. Enter the new one in your mail apps too."))),
			error => end("critical", error.message));
	});
	history.replaceState(null, "", location.pathname);
	main.remove();
}

/* judge_sealing.c - judges whether the login processes can read the encrypted credentials, and whether any daemon may
 * still have them in their earlier form. */
#include "health_private.h"

/* A daemon that does not answer has a problem of its own, and is judged when it returns. */
static const char *list_unerased_daemons(struct health *h, uint64_t version)
{
	const char *names = "";

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->page == NULL || d->role == HEALTH_FRONTEND)
			continue;
		if (json_get_number(json_object_get(d->page, "registry"), "erased") < version ||
		    (d->role == HEALTH_MEMBER && (json_get_number(d->page, "sealing_journaled") < version ||
		                                  json_get_number(d->page, "purge_erased") < version)))
			names = health_join(h, names, health_name(h, d));
	}
	return names;
}

static void judge_login_secret(struct health *h, struct health_daemon *frontend, const json_t *state)
{
	const long long unreadable = health_number(state, "unreadable");

	if (unreadable == 0 && !json_get_flag(state, "lacks_word"))
		return;
	health_blame(
		h, frontend, HEALTH_CRITICAL, PROBLEM_login_secret_differs,
		health_say(h, "The login_secret of %s is not the site's (unreadable records: %lld)", frontend->name,
	                   unreadable),
		"Logins that need these records fail temporarily. Put the right or the earlier word into login.conf, and reload the frontend.");
}

/* Returns whether it has found a problem. */
static bool judge_conversion(struct health *h, const json_t *state)
{
	const uint64_t version = json_get_number(state, "converted");
	const char *awaited = json_get_text(state, "waits_for"), *unerased = list_unerased_daemons(h, version);
	struct health_finding p = {
		HEALTH_NOTICE, PROBLEM_logins_unencrypted, "murder",
		"Not all passwords and second factors are encrypted with the first word of login_secret yet",
		"This ends automatically while restrict_backends is in force. Keep all words of login_secret until then."
	};

	if (json_get_flag(state, "decrypting")) {
		p.kind = PROBLEM_logins_decrypting;
		p.text = "Passwords and second factors are being decrypted";
		p.advice = "Keep login_secret until this has ended.";
	} else if (version == 0 && awaited[0] != '\0') {
		p.advice = health_say(
			h, "Give the login process of %s the same login_secret as the others, or forget that frontend.",
			awaited);
	} else if (unerased[0] != '\0') {
		p.text = health_say(
			h, "Passwords and second factors are encrypted, but their earlier form is not erased yet at %s",
			unerased);
	} else if (version != 0) {
		return false;
	}
	health_add(h, p);
	return true;
}

void judge_sealing(struct health *h)
{
	bool is_reported = false;

	HEALTH_EACH (d, h->frontends, h->frontend_count) {
		const json_t *state = json_object_get(json_object_get(d->page, "login_process"), "sealing");

		judge_login_secret(h, d, state);
		if (state != NULL && !is_reported && !json_get_flag(state, "lacks_word"))
			is_reported = judge_conversion(h, state);
	}
}

/* filter_event.c - the message is already stored, so `keep` files nothing and only decides about its flags. */
#include "filter_event.h"

#include "scripts.h"

static struct bytes event_mailbox_name(struct filter *f)
{
	struct names names = f->as.names;
	struct buffer to = { 0 };

	names.is_utf8 = true;
	names_to_external(&names, f->event->mailbox, &to);
	return arena_adopt(&f->scratch, &to);
}

/* The address of a login without a domain has the default one, or else the name of the server. */
static struct bytes event_user(struct filter *f, bool is_address)
{
	struct buffer scratch = { 0 };
	const struct bytes login = arena_copy(&f->scratch, names_decode_user(f->event->user, &scratch));
	const char *domain = config_string(f->backend->cfg, "defaultdomain");

	buffer_fini(&scratch);
	if (!is_address || bytes_find(login, '@') < login.n)
		return login;
	return bytes_of(
		arena_printf(&f->scratch, "%.*s@%s", BYTES_FMT(login), domain != NULL ? domain : f->backend->server));
}

bool filter_event_environment(struct filter *f, struct bytes name, struct bytes *value_r)
{
	static const char *const causes[] = { [EVENT_APPEND] = "APPEND", [EVENT_COPY] = "COPY", [EVENT_FLAG] = "FLAG" };
	const struct filter_event *e = f->event;
	const bool is_email = bytes_equal_nocase_str(name, "imap.email");

	if (is_email || bytes_equal_nocase_str(name, "imap.user"))
		*value_r = e != NULL ? event_user(f, is_email) : BYTES_LIT("");
	else if (bytes_equal_nocase_str(name, "imap.changedflags"))
		*value_r = e != NULL ? e->changed_flags : BYTES_LIT("");
	else if (e != NULL && bytes_equal_nocase_str(name, "imap.cause"))
		*value_r = bytes_of(causes[e->cause]);
	else if (e != NULL && bytes_equal_nocase_str(name, "imap.mailbox"))
		*value_r = event_mailbox_name(f);
	else if (e != NULL && bytes_equal_nocase_str(name, "location"))
		*value_r = BYTES_LIT("MS");
	else if (e != NULL && bytes_equal_nocase_str(name, "phase"))
		*value_r = BYTES_LIT("post");
	else
		return false;
	return true;
}

bool filter_event_scripts(struct filter *f, const struct sieve_script *scripts_r[SCRIPTS_AT_DELIVERY])
{
	const struct filter_event *e = f->event;
	const struct sieve_script *script = scripts_find(f->backend, f->view, e->is_global ? 0 : f->inbox, e->script,
	                                                 &f->scratch, &f->why);

	if (script == NULL && f->why.kind == FAULT_NONE)
		(void)fault_set(&f->why, FAULT_CLIENT, "the script \"%.*s\" is missing", BYTES_FMT(e->script));
	scripts_r[SCRIPT_BEFORE] = scripts_r[SCRIPT_AFTER] = NULL;
	scripts_r[SCRIPT_OWN] = script;
	return script != NULL;
}

void filter_event_take_keep(struct filter *f)
{
	struct sieve_action *others = arena_array(&f->scratch, f->result.action_count, sizeof(*others));
	size_t count = 0;

	f->event->is_kept = false;
	for (size_t i = 0; i < f->result.action_count; i++) {
		const struct sieve_action *action = &f->result.actions[i];

		if (action->kind != SIEVE_KEEP) {
			others[count++] = *action;
			continue;
		}
		f->event->is_kept = true;
		f->event->kept_flags = arena_copy(&f->arena, action->flags);
	}
	f->result.actions = others;
	f->result.action_count = count;
}

/* restore_command.c - the IMAP commands of a restore, as the administrator or in a user's name. */
#include <stdlib.h>

#include "imap_writer.h"
#include "restore_private.h"
#include "user_name.h"

bool restore_connect(struct restoring *r, struct fault *why)
{
	r->names.virt = user_names_have_domains(r->names.config) || bytes_find(r->id.to, '!') < r->id.to.n;
	imap_client_free(&r->to);
	r->to = imap_admin_open(r->names.config, r->at, &r->names, why);
	return r->to != NULL && imap_admin_use_owner_seen(r->to, &r->has_owner_seen, why);
}

void restore_select_name(struct restoring *r, struct bytes internal)
{
	struct names names = r->names;

	names.virt = names.virt || bytes_find(internal, '!') < internal.n;
	buffer_clear(&r->extern_name);
	names_to_external(&names, internal, &r->extern_name);
}

void restore_begin(struct restoring *r, const char *word)
{
	buffer_clear(&r->command);
	buffer_addf(&r->command, "%s ", word);
	imap_write_string(&r->command, buffer_bytes(&r->extern_name), true);
}

bool restore_send(struct restoring *r, imap_values_fn *fn, void *arg, struct fault *why)
{
	return imap_client_query(r->to, buffer_bytes(&r->command), fn, arg, why);
}

bool restore_fetch(struct restoring *r, const char *command, imap_values_fn *fn, void *arg, struct fault *why)
{
	struct imap_limits *limits = &r->to->input.limits;
	const struct imap_limits usual = *limits;
	bool ok;

	limits->literal = 0;
	limits->skips_literals = true;
	ok = imap_client_query(r->to, bytes_of(command), fn, arg, why);
	*limits = usual;
	return ok;
}

void restore_add_literal(struct buffer *to, struct bytes value)
{
	buffer_addf(to, "%s{%zu+}\r\n", bytes_find(value, '\0') < value.n ? "~" : "", value.n);
	buffer_add(to, value);
}

bool restore_send_for(struct imap_client *to, const struct names *names, const char *word, struct bytes internal,
                      struct bytes rest, struct fault *why)
{
	struct buffer command = { 0 }, name = { 0 };
	bool ok;

	names_to_external(names, internal, &name);
	buffer_addf(&command, "%s ", word);
	imap_write_string(&command, buffer_bytes(&name), true);
	buffer_add(&command, rest);
	ok = imap_client_run(to, buffer_bytes(&command), NULL, NULL, why);
	buffer_fini(&command);
	buffer_fini(&name);
	return ok;
}

struct restore_session *restore_session(struct restoring *r, struct bytes user, struct fault *why)
{
	struct restore_session *s = map_get(&r->sessions, user);
	const char *name;

	if (s != NULL)
		return s;
	name = arena_str(&r->id.arena, user);
	s = arena_alloc(&r->id.arena, sizeof(*s));
	s->names = r->names;
	s->names.is_admin = false;
	s->names.user = bytes_of(name);
	s->client = imap_admin_open_as(r->names.config, r->at, name, &s->names, why);
	if (s->client == NULL)
		return NULL;
	(void)map_put(&r->sessions, user, s);
	return s;
}

void restore_sessions_end(struct restoring *r)
{
	MAP_EACH (entry, &r->sessions)
		imap_client_free(&((struct restore_session *)entry.value)->client);
	map_fini(&r->sessions);
}

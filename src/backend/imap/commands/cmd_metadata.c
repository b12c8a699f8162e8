/* GETMETADATA and SETMETADATA (RFC 5464), and their predecessors GETANNOTATION and SETANNOTATION.
 *
 * A value goes out as the client takes it: between two looks at the store a value may change, an entry go. Shared
 * entries of the server are an administrator's to set, those of a mailbox need the right w, too, which the RFC leaves
 * open.
 *
 * A pattern (metadata_pattern.h) selects among the mailboxes of this backend, a few milliseconds at a time. A change
 * begins only when the rights in all of them have been checked, and then takes one commit for each. */
#include "answer.h"
#include "arena_grow.h"
#include "clock.h"
#include "dispatch.h"
#include "limit.h"
#include "metadata.h"
#include "metadata_cyrus.h"
#include "metadata_pattern.h"
#include "server_entries.h"
#include "site_wait.h"

/* In the command's arena. */
struct metadata_command {
	const struct grants_scope *scope;
	bool is_walking;    /* more names have to be compared with the pattern */
	struct buffer from; /* the next one */
	struct buffer external;
	size_t count; /* of the mailboxes that were found */

	struct arena rows_arena; /* holds the rows of one mailbox */
	struct metadata_rows rows;
	uint64_t longest; /* value that was left out for MAXSIZE */

	struct mail_entry *entries; /* that the command names */
	struct bytes *targets;      /* internal names of the mailboxes to be changed */
	size_t cap, done;
	bool is_in_store; /* the current change is of the server's entries, and precedes their migration */
};

static void free_command(void *arg)
{
	struct metadata_command *j = arg;

	buffer_fini(&j->from);
	buffer_fini(&j->external);
	arena_fini(&j->rows_arena);
}

/* Frontends expand patterns themselves, so they always send names. */
static bool has_pattern(struct session *s, struct command *cmd, struct store_view *v)
{
	struct buffer internal = { 0 };
	struct mailbox m;
	bool is_name;

	if (!metadata_has_wildcard(cmd->c.mailbox) || (s->features & IMAP_F_RESUME) != 0)
		return false;
	is_name = names_to_internal(&s->user.names, cmd->c.mailbox, &internal, NULL) &&
	          store_view_mailbox(v, buffer_bytes(&internal), &m, NULL) == STORE_OK &&
	          access_decide(MAY_USE_METADATA, mail_rights(&s->user, m.name, m.acl)) != ACCESS_HIDDEN;
	buffer_fini(&internal);
	return metadata_is_pattern(&cmd->c, is_name);
}

static struct metadata_command *begin(struct session *s, struct command *cmd, struct store_view *v, cmd_fn *resume)
{
	struct metadata_command *j = arena_zalloc(&cmd->arena, sizeof(*j));

	arena_on_free(&cmd->arena, free_command, j);
	j->entries = arena_array(&cmd->arena, cmd->c.metadata->count, sizeof(*j->entries));
	for (size_t i = 0; i < cmd->c.metadata->count; i++)
		j->entries[i] = (struct mail_entry){ cmd->c.metadata->entries[i].name,
			                             cmd->c.metadata->entries[i].value };
	j->is_walking = has_pattern(s, cmd, v);
	if (j->is_walking)
		j->scope = store_view_scope(v, &s->user.names, &cmd->arena);
	cmd->state = j;
	cmd->resume = resume;
	return j;
}

/* Find the next mailbox that the pattern selects; its name is then in j->external. False: there is none, or the time is
 * up. */
static bool next_match(struct session *s, struct command *cmd, struct store_view *v, uint64_t until,
                       struct mailbox *m_r)
{
	struct metadata_command *j = cmd->state;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool is_found = false;

	store_view_names_from(v, BYTES_NONE, buffer_bytes(&j->from), &it);
	it.scope = j->scope;
	while ((j->is_walking = view_names_next(&it, &name, &id))) {
		is_found = store_view_mailbox_by_id(v, id, m_r, NULL) == STORE_OK &&
		           metadata_pattern_selects(&cmd->c, &s->user.names, name,
		                                    mail_rights(&s->user, name, m_r->acl), &j->external);
		if (is_found || clock_mono_ns() > until)
			break;
	}
	if (j->is_walking) {
		buffer_clear(&j->from);
		buffer_add(&j->from, name);
		buffer_add_u8(&j->from, '\0');
	}
	view_names_end(&it);
	return is_found;
}

/* The mailbox that the command names, for which the user needs rights; 0 and empty for the server. False: answered. */
static bool find(struct session *s, struct command *cmd, struct store_view *v, mailbox_id_t *id_r,
                 struct bytes *internal_r, acl_rights_t *rights_r)
{
	const struct metadata_command *j = cmd->state;
	struct mail_error e;
	struct mailbox m;

	*id_r = 0;
	*internal_r = BYTES_NONE;
	*rights_r = 0;
	if (cmd->c.mailbox.n == 0)
		return mail_metadata_is_stored_here(&s->user, j->entries, cmd->c.metadata->count, &e) ||
		       answer_refused(s, cmd, &e);
	if (!session_name(s, cmd, cmd->c.mailbox, internal_r) ||
	    !session_mailbox(s, cmd, v, *internal_r, MAY_USE_METADATA, &m, rights_r))
		return false;
	*id_r = m.id;
	return true;
}

static void collect_rows(struct session *s, struct command *cmd, struct store_view *v, mailbox_id_t id,
                         struct bytes internal, struct bytes external)
{
	struct metadata_command *j = cmd->state;

	arena_fini(&j->rows_arena);
	metadata_collect(s, v, &j->rows_arena, id, internal, external, cmd->c.metadata, &j->rows);
	j->count++;
}

static bool has_more_responses(const struct metadata_command *j)
{
	return j->is_walking || j->rows.next < j->rows.count;
}

static enum cmd_step send_responses(struct session *s, struct command *cmd)
{
	const uint64_t until = clock_mono_ns() + loop_slice_ns();
	struct metadata_command *j = cmd->state;
	struct buffer out = { 0 };
	struct store_view *v;
	struct mailbox m;

	if (session_is_abandoned(s, cmd) || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	while (has_more_responses(j) && !session_is_full(s)) {
		if (j->rows.next < j->rows.count) {
			(void)metadata_write(s, v, &j->rows, &out);
			session_write(s, buffer_bytes(&out));
			buffer_clear(&out);
			j->longest = j->rows.longest > j->longest ? j->rows.longest : j->longest;
		} else if (next_match(s, cmd, v, until, &m)) {
			collect_rows(s, cmd, v, m.id, m.name, buffer_bytes(&j->external));
		}
		if (clock_mono_ns() > until)
			break;
	}
	store_view_close(&v);
	buffer_fini(&out);
	if (has_more_responses(j))
		return session_is_full(s) ? CMD_WANT_OUTPUT : CMD_WANT_TURN;
	if (j->count == 0)
		return answer_no(cmd, "NONEXISTENT", "no such mailbox");
	(void)answer_ok(cmd, "done");
	if (j->longest > 0)
		buffer_addf(answer_code(cmd), "METADATA LONGENTRIES %llu", (unsigned long long)j->longest);
	return CMD_DONE;
}

static void server_entries_arrived(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;

	if (r->error.code == MAIL_OK)
		session_resume(s, cmd_getmetadata(s, s->cmd));
	else
		answer_change(c, r);
}

/* Whether the command has to wait, because it would answer NIL for an entry that exists. */
static bool awaits_server_entries(struct session *s, const struct command *cmd)
{
	const struct metadata_args *args = cmd->c.metadata;
	const struct bytes name = args->count == 1 ? args->entries[0].name : BYTES_NONE;

	if (cmd->c.mailbox.n > 0 || server_entries_are_readable(&s->user, name))
		return false;
	site_wait(&s->user, server_entries_are_readable, name, server_entries_arrived);
	return true;
}

enum cmd_step cmd_getmetadata(struct session *s, struct command *cmd)
{
	struct store_view *v = session_view(s, cmd);
	struct bytes internal;
	acl_rights_t rights;
	mailbox_id_t id;
	bool ok = true, waits = false;

	if (v == NULL)
		return CMD_DONE;
	if (!begin(s, cmd, v, send_responses)->is_walking && (ok = find(s, cmd, v, &id, &internal, &rights)) &&
	    !(waits = awaits_server_entries(s, cmd)))
		collect_rows(s, cmd, v, id, internal, cmd->c.mailbox);
	store_view_close(&v);
	if (waits)
		return CMD_WANT_COMMIT;
	return ok ? send_responses(s, cmd) : CMD_DONE;
}

/* An untagged NO is a warning (RFC 3501 section 7.1.2). */
static void warn_of_idle_entries(struct session *s, struct bytes internal, const struct attribute_changes *changes)
{
	for (size_t i = 0; i < changes->count; i++) {
		const char *advice = changes->at[i].is_set
		                             ? metadata_cyrus_advice(s->user.server, internal, changes->at[i].name)
		                             : NULL;

		if (advice != NULL)
			session_write_str(s, arena_printf(&s->cmd->arena, "* NO it is stored without effect: %s\r\n",
			                                  advice));
	}
}

static enum cmd_step change_next(struct session *s, struct command *cmd);

static void entries_changed(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct metadata_command *j = s->cmd->state;
	const enum mail_code code = r->error.code;

	/* The migration has begun meanwhile, and may have read the store before this change. */
	if (code == MAIL_OK && j->is_in_store && server_entries_are_the_sites(j->entries, s->cmd->c.metadata->count)) {
		session_resume(s, s->state == SESSION_ENDING ? CMD_DONE : change_next(s, s->cmd));
		return;
	}
	if (code == MAIL_OK && j->done == 0)
		warn_of_idle_entries(s, r->intent->attribute.name, &r->intent->attribute.changes);
	/* A mailbox may have been deleted since the pattern selected it. */
	if (code != MAIL_OK && (code != MAIL_NO_MAILBOX || j->count == 1))
		answer_change(c, r);
	else if (++j->done < j->count)
		session_resume(s, s->state == SESSION_ENDING ? CMD_DONE : change_next(s, s->cmd));
	else
		session_resume(s, answer_ok(s->cmd, "done"));
}

static enum cmd_step change_next(struct session *s, struct command *cmd)
{
	struct metadata_command *j = cmd->state;

	j->is_in_store = j->targets[j->done].n == 0 &&
	                 !server_entries_are_the_sites(j->entries, cmd->c.metadata->count);
	mail_metadata_set(&s->user, j->targets[j->done], j->entries, cmd->c.metadata->count, entries_changed);
	return CMD_WANT_COMMIT;
}

/* Add INTERNAL, in which the user has RIGHTS, to what will be changed. False: the tagged answer is set. */
static bool add_target(struct session *s, struct command *cmd, struct bytes internal, acl_rights_t rights)
{
	const struct limit_hit limit = { "too many mailboxes for one command", NULL, METADATA_MAILBOXES_MAX };
	struct metadata_command *j = cmd->state;
	struct mail_error e;

	if (internal.n > 0 &&
	    !mail_metadata_may_set(&s->user, internal, rights, j->entries, cmd->c.metadata->count, &e))
		return answer_refused(s, cmd, &e);
	if (j->count == METADATA_MAILBOXES_MAX) {
		(void)limit_answer(s, cmd, &limit);
		return false;
	}
	j->targets = arena_grow(&cmd->arena, j->targets, j->count, &j->cap, sizeof(*j->targets));
	j->targets[j->count++] = arena_copy(&cmd->arena, internal);
	return true;
}

static enum cmd_step collect_targets(struct session *s, struct command *cmd)
{
	const uint64_t until = clock_mono_ns() + loop_slice_ns();
	const struct metadata_command *j = cmd->state;
	struct store_view *v;
	struct mailbox m;
	bool ok = true;

	if (session_is_abandoned(s, cmd) || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	do {
		if (next_match(s, cmd, v, until, &m))
			ok = add_target(s, cmd, m.name, mail_rights(&s->user, m.name, m.acl));
	} while (ok && j->is_walking && clock_mono_ns() <= until);
	store_view_close(&v);
	if (!ok)
		return CMD_DONE;
	if (j->is_walking)
		return CMD_WANT_TURN;
	return j->count > 0 ? change_next(s, cmd) : answer_no(cmd, "NONEXISTENT", "no such mailbox");
}

enum cmd_step cmd_setmetadata(struct session *s, struct command *cmd)
{
	struct store_view *v = session_view(s, cmd);
	struct bytes internal;
	acl_rights_t rights;
	mailbox_id_t id;
	bool is_pattern, ok;

	if (v == NULL)
		return CMD_DONE;
	is_pattern = begin(s, cmd, v, collect_targets)->is_walking;
	ok = is_pattern || (find(s, cmd, v, &id, &internal, &rights) && add_target(s, cmd, internal, rights));
	store_view_close(&v);
	if (!ok)
		return CMD_DONE;
	return is_pattern ? collect_targets(s, cmd) : change_next(s, cmd);
}

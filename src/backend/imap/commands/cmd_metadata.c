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
#include "event_script.h"
#include "limit.h"
#include "metadata.h"
#include "metadata_cyrus.h"
#include "metadata_pattern.h"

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

	struct bytes *targets; /* internal names of the mailboxes to be changed */
	size_t cap, done;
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
	struct fault why;
	bool is_name;

	if (!metadata_has_wildcard(cmd->c.mailbox) || (s->features & IMAP_F_RESUME) != 0)
		return false;
	is_name = names_to_internal(&s->user.names, cmd->c.mailbox, &internal, &why) &&
	          store_view_mailbox(v, buffer_bytes(&internal), &m, &why) == STORE_OK &&
	          access_decide(MAY_USE_METADATA, mail_rights(&s->user, m.name, m.acl)) != ACCESS_HIDDEN;
	buffer_fini(&internal);
	return metadata_is_pattern(&cmd->c, is_name);
}

static struct metadata_command *begin(struct session *s, struct command *cmd, struct store_view *v, cmd_fn *resume)
{
	struct metadata_command *j = arena_zalloc(&cmd->arena, sizeof(*j));

	arena_on_free(&cmd->arena, free_command, j);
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
	struct fault why;
	mailbox_id_t id;
	bool is_found = false;

	store_view_names_from(v, BYTES_NONE, buffer_bytes(&j->from), &it);
	it.scope = j->scope;
	while ((j->is_walking = view_names_next(&it, &name, &id))) {
		is_found = store_view_mailbox_by_id(v, id, m_r, &why) == STORE_OK &&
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

static bool is_shared(struct bytes name)
{
	return bytes_starts(name, BYTES_LIT("/shared"));
}

/* Entries of the murder as a whole are kept by one server: others would answer otherwise. */
static bool is_kept_here(struct session *s, struct command *cmd)
{
	const char *home = config_string(s->backend->cfg, "metadata_server");

	if (home == NULL || bytes_equal_nocase_str(bytes_of(home), s->backend->server) ||
	    (cmd->c.metadata->count == 1 && metadata_event_script(&cmd->c) != NULL))
		return true;
	(void)answer_no(cmd, "CANNOT", "the entries of the server are kept by another one: ask a frontend");
	return false;
}

/* The mailbox that the command names, for which the user needs rights; 0 and empty for the server. False: answered. */
static bool find(struct session *s, struct command *cmd, struct store_view *v, mailbox_id_t *id_r,
                 struct bytes *internal_r, acl_rights_t *rights_r)
{
	struct mailbox m;

	*id_r = 0;
	*internal_r = BYTES_NONE;
	*rights_r = 0;
	if (cmd->c.mailbox.n == 0)
		return is_kept_here(s, cmd);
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

enum cmd_step cmd_getmetadata(struct session *s, struct command *cmd)
{
	struct store_view *v = session_view(s, cmd);
	struct bytes internal;
	acl_rights_t rights;
	mailbox_id_t id;
	bool ok = true;

	if (v == NULL)
		return CMD_DONE;
	if (!begin(s, cmd, v, send_responses)->is_walking && (ok = find(s, cmd, v, &id, &internal, &rights)))
		collect_rows(s, cmd, v, id, internal, cmd->c.mailbox);
	store_view_close(&v);
	return ok ? send_responses(s, cmd) : CMD_DONE;
}

/* An untagged NO is a warning (RFC 3501 section 7.1.2). */
static void warn_of_idle_entries(struct session *s, struct bytes internal, const struct attribute_changes *changes)
{
	for (size_t i = 0; i < changes->count; i++) {
		const char *advice = changes->at[i].is_set
		                             ? metadata_cyrus_advice(s->backend, internal, changes->at[i].name)
		                             : NULL;

		if (advice != NULL)
			session_write_str(s, arena_printf(&s->cmd->arena, "* NO it is stored without effect: %s\r\n",
			                                  advice));
	}
}

static enum cmd_step change_next(struct session *s, struct command *cmd);

static void ended(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	struct metadata_command *j = s->cmd->state;
	enum store_result result = sub->request.answer.result;

	if (result == STORE_OK && j->done == 0)
		warn_of_idle_entries(s, sub->intent.attribute.name, &sub->intent.attribute.changes);
	if (result == STORE_NO_MAILBOX && j->count > 1) /* it was deleted since the pattern selected it */
		result = STORE_OK;
	if (result == STORE_OK && ++j->done < j->count)
		session_resume(s, s->state == SESSION_ENDING ? CMD_DONE : change_next(s, s->cmd));
	else if (result == STORE_OK)
		session_resume(s, answer_ok(s->cmd, "done"));
	else if (result == STORE_CONFLICT)
		session_resume(s, answer_no(s->cmd, "USEATTR", "another mailbox has that special use"));
	else
		session_resume(s, answer_result(s, s->cmd, sub));
}

/* What is wrong with one entry. False: answered. */
static bool may_set(struct session *s, struct command *cmd, struct bytes internal, const struct metadata_entry *e)
{
	const struct config *cfg = s->backend->cfg;
	uint64_t most = config_number(cfg, "metadata_max_value");

	if (internal.n == 0 && bytes_equal_str(e->name, METADATA_ADMIN))
		(void)answer_no(cmd, "CANNOT", METADATA_ADMIN " is read-only: metadata_admin sets it");
	else if (bytes_equal_str(e->name, METADATA_LAST_LOGIN))
		(void)answer_no(cmd, "CANNOT", METADATA_LAST_LOGIN " is read-only");
	else if (e->value.p != NULL && metadata_cyrus_is_computed(e->name))
		(void)answer_no(cmd, "CANNOT", "the entry is read-only");
	else if (is_shared(e->name) && internal.n == 0 && !s->identity.is_admin)
		(void)answer_no(cmd, "NOPERM", "you may not set shared entries");
	else if (!limit_allows_entry_name(s, cmd, e->name))
		return false;
	else if (e->value.n > most) {
		(void)limit_answer_key(s, cmd, NULL, "the value is too long", "metadata_max_value");
		buffer_addf(answer_code(cmd), "METADATA MAXSIZE %llu", (unsigned long long)most);
	} else
		return true;
	return false;
}

/* The change that E asks for. False: answered. */
static bool set_change(struct session *s, struct command *cmd, struct arena *a, struct bytes internal,
                       const struct metadata_entry *e, struct attribute_change *c)
{
	*c = (struct attribute_change){ .user = arena_copy(a, metadata_user(s, a, internal, e->name)),
		                        .name = arena_copy(a, e->name),
		                        .value = arena_copy(a, e->value),
		                        .is_set = e->value.p != NULL };
	if (internal.n == 0 || !c->is_set || !bytes_equal_str(e->name, METADATA_SPECIAL_USE) ||
	    metadata_use_change(s, a, internal, c))
		return true;
	(void)answer_no(cmd, "USEATTR", "no such special use, or not of this mailbox");
	return false;
}

static enum cmd_step change_next(struct session *s, struct command *cmd)
{
	const struct metadata_args *args = cmd->c.metadata;
	const struct metadata_command *j = cmd->state;
	const struct bytes internal = j->targets[j->done];
	struct submission *sub;
	struct attribute_change *changes;
	bool ok = true;

	for (size_t i = 0; ok && i < args->count; i++)
		ok = may_set(s, cmd, internal, &args->entries[i]);
	if (!ok)
		return CMD_DONE;
	sub = submission_new(&s->client);
	changes = arena_array(&sub->arena, args->count, sizeof(*changes));
	sub->intent.op = INTENT_ATTRIBUTE;
	sub->intent.attribute.name = arena_copy(&sub->arena, internal);
	sub->intent.attribute.changes.most = (size_t)config_number(s->backend->cfg, "metadata_max_entries");
	for (size_t i = 0; ok && i < args->count; i++)
		ok = set_change(s, cmd, &sub->arena, internal, &args->entries[i], &changes[i]);
	if (!ok) {
		submission_free(sub);
		return CMD_DONE;
	}
	sub->intent.attribute.changes.at = changes;
	sub->intent.attribute.changes.count = args->count;
	client_submit(&s->client, sub, ended);
	return CMD_WANT_COMMIT;
}

/* Add INTERNAL, in which the user has RIGHTS, to what will be changed. False: the tagged answer is set. */
static bool add_target(struct session *s, struct command *cmd, struct bytes internal, acl_rights_t rights)
{
	const struct limit_hit limit = { "too many mailboxes for one command", NULL, METADATA_MAILBOXES_MAX };
	struct metadata_command *j = cmd->state;

	if (internal.n > 0 && !session_allows(s, cmd, MAY_USE_METADATA, rights))
		return false;
	if (internal.n > 0 && !metadata_may_change(&cmd->c, rights)) {
		(void)answer_no(cmd, "NOPERM",
		                (rights & ACL_WRITE) == 0
		                        ? "you may not set shared entries"
		                        : "only who administers a mailbox may choose its Sieve script");
		return false;
	}
	if (!event_script_allows_entries(s, cmd, internal))
		return false;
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

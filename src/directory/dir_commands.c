/* dir_commands.c - the commands of RFC 3656 section 4 after authentication: the one table, and what each does. */
#include <string.h>

#include "chars.h"
#include "dir_accounts.h"
#include "dir_commands.h"
#include "dir_complaints.h"
#include "dir_confirm.h"
#include "dir_digests.h"
#include "dir_frontends.h"
#include "dir_guard.h"
#include "dir_jobs.h"
#include "dir_members.h"
#include "dir_ranges.h"
#include "dir_registry.h"
#include "dir_resume.h"
#include "dir_session.h"
#include "location.h"
#include "log.h"
#include "open_job.h"
#include "record_store.h"
#include "time_trust.h"
#include "user_name.h"
#include "words.h"

enum trait {
	T_STREAMING = 1, /* legal while updates are streamed */
	T_WRITES = 2,    /* goes to the writer; others wait for the writes before them */
	T_MASTER = 4,    /* not at a follower */
	T_FRONTEND = 8,  /* also for `frontend_accounts` */
};

typedef bool command_fn(struct dir_session *s, const struct mupdate_line *line);

struct command_row {
	const char *word;
	size_t min, max; /* arguments */
	unsigned traits;
	command_fn *fn; /* or NULL, and one that never keeps the session from its next command: */
	void (*extends)(struct dir_session *s, const struct mupdate_line *line);
};

/* Several mupdate servers share the store: what another has answered a moment ago may not have come here yet. */
static void read_in_store(struct dir_session *s, struct bytes tag, struct bytes name, bool is_barrier)
{
	struct dir_change *c = change_new(CHANGE_NONE);

	c->session = s->id;
	c->tag = arena_copy(&c->arena, tag);
	c->name = arena_copy(&c->arena, name);
	c->is_barrier = is_barrier;
	s->writes++;
	dir_writer_submit(s->dir->writer, c);
}

static bool cmd_noop(struct dir_session *s, const struct mupdate_line *line)
{
	struct dir_change *c;

	if (s->is_streaming && s->dir->etcd != NULL) {
		read_in_store(s, line->tag, BYTES_LIT("."), true); /* any name will do */
		return true;
	}
	if (!s->dir->is_follower) {
		dir_awaited_listed(s);
		dir_answer(s, line->tag, "OK", "Noop done");
		return true;
	}
	/* A follower answers when it has heard what its master had told others before: Cyrus's "kick". */
	c = change_new(CHANGE_RECORD);
	c->session = s->id;
	c->tag = arena_copy(&c->arena, line->tag);
	c->is_ok = c->is_barrier = true;
	s->writes++;
	dir_follow_kick(s->dir->follow, c);
	return true;
}

static bool cmd_logout(struct dir_session *s, const struct mupdate_line *line)
{
	dir_awaited_listed(s);
	dir_logout(s, line->tag);
	return false;
}

static bool cmd_again(struct dir_session *s, const struct mupdate_line *line)
{
	dir_answer(s, line->tag, "BAD", "already authenticated");
	return true;
}

/* RFC 4978's command in MUPDATE's clothes. As with IMAP nothing may follow it before its answer: what does is taken for
 * compressed. Before authentication there is none, for its memory. */
static bool cmd_compress(struct dir_session *s, const struct mupdate_line *line)
{
	if (conn_is_compressed(s->conn)) {
		dir_answer(s, line->tag, "NO", "DEFLATE is active already");
	} else if (!bytes_equal_nocase_str(line->args[0], "DEFLATE")) {
		dir_answer(s, line->tag, "NO", "no such mechanism");
	} else {
		dir_answer(s, line->tag, "OK", "DEFLATE active");
		s->starts_compress = true;
	}
	return true;
}

/* LOCATION: NULL where the command has none. What it holds is the backends' business, but nobody is nowhere. */
static const char *write_refusal(const struct dir_session *s, struct bytes name, const struct bytes *location)
{
	if (name.n == 0 || name.n > RECORD_NAME_MAX || bytes_find(name, '\0') < name.n)
		return "the mailbox name is not allowed";
	if (location != NULL && location->n == 0)
		return "the location is not allowed";
	if (s->is_admin)
		return NULL;
	if (s->server == NULL)
		return "not allowed";
	if (location != NULL && !location_same_server(location_of(*location).server, bytes_of(s->server)))
		return "the location is another server's";
	if (s->member == NULL && dir_members_has(s->dir->config, bytes_of(s->server)))
		return "this login is none of the server's members";
	return NULL;
}

/* At the end of an XFER, Cyrus 3.12 activates some of the mailboxes that it has just deleted. So a Roost member may
 * deactivate the records of a server that is not Roost. */
static bool may_deactivate_at(const struct dir_session *s, struct bytes location)
{
	const struct server *owner = node_table_server(&s->dir->nodes, location_of(location).server, false);

	return s->has_joined && s->member != NULL && location.n > 0 &&
	       (owner == NULL || owner->is_foreign || (owner->epoch == 0 && list_is_empty(&owner->members)));
}

static bool submit_record(struct dir_session *s, const struct mupdate_line *line, enum record_command command)
{
	const bool checks_location = line->count > 1 &&
	                             !(command == RECORD_DEACTIVATE && may_deactivate_at(s, line->args[1]));
	const char *refusal = write_refusal(s, line->args[0], checks_location ? &line->args[1] : NULL);
	struct dir_change *c;

	if (refusal == NULL)
		refusal = dir_guard_mailbox_refusal(s, command, line->args[0]);
	if (refusal != NULL) {
		/* Answers keep the order of the commands: this one, too, goes through the writer's queue by waiting for
		 * it. */
		if (s->writes > 0)
			return false;
		dir_answer(s, line->tag, "NO", refusal);
		return true;
	}
	c = change_new(CHANGE_RECORD);
	c->session = s->id;
	c->command = command;
	c->tag = arena_copy(&c->arena, line->tag);
	c->name = arena_copy(&c->arena, line->args[0]);
	if (line->count > 1)
		c->location = arena_copy(&c->arena, line->args[1]);
	if (line->count > 2)
		c->acl = arena_copy(&c->arena, line->args[2]);
	if (s->server != NULL)
		c->server = chars_lower(&c->arena, bytes_of(s->server));
	if (s->member != NULL)
		c->member = arena_copy(&c->arena, bytes_of(s->member));
	c->has_joined = s->has_joined;
	c->is_report = s->is_telling;
	dir_accounts_submitting(s->dir, c);
	s->writes++;
	dir_writer_submit(s->dir->writer, c);
	return true;
}

/* Those of the last release join without options. */
static bool has_old_frontend(const struct directory *d)
{
	MAP_EACH (entry, &d->nodes.fronts) {
		const struct node *n = entry.value;

		if (n->session != 0 && (n->options == NULL || n->options[0] == '\0'))
			return true;
	}
	return false;
}

static bool cmd_reserve(struct dir_session *s, const struct mupdate_line *line)
{
	if (s->level >= 2 && bytes_find(line->args[0], '%') < line->args[0].n && has_old_frontend(s->dir)) {
		dir_answer(s, line->tag, "NO", MUPDATE_NAME_TOO_NEW);
		return true;
	}
	return submit_record(s, line, RECORD_RESERVE);
}

static bool cmd_activate(struct dir_session *s, const struct mupdate_line *line)
{
	return submit_record(s, line, RECORD_ACTIVATE);
}

static bool cmd_deactivate(struct dir_session *s, const struct mupdate_line *line)
{
	return submit_record(s, line, RECORD_DEACTIVATE);
}

static bool cmd_delete(struct dir_session *s, const struct mupdate_line *line)
{
	return submit_record(s, line, RECORD_DELETE);
}

static bool find_here(struct dir_session *s, const struct mupdate_line *line)
{
	struct buffer out = { 0 };
	struct record record;
	struct kv_txn *t = kv_read(s->dir->kv, NULL);

	if (t == NULL || record_get(t, line->args[0], &record) != KV_OK) {
		dir_answer(s, line->tag, "NO", "the directory cannot be read now");
	} else {
		if (record.state != RECORD_NONE)
			dir_write_record(&out, line->tag, line->args[0], &record);
		conn_write(s->conn, buffer_bytes(&out));
		dir_answer(s, line->tag, "OK", "Search completed");
	}
	kv_end(&t);
	buffer_fini(&out);
	return true;
}

/* Slots follow the order of the names, so that all mupdate servers agree however they list them. */
static void answer_reserved(struct dir_session *s, struct dir_change *c)
{
	const struct bytes servers = config_words(s->dir->config, "servers");
	struct bytes name, own = bytes_of(s->server);
	size_t index = 0, count = 0;

	for (struct bytes rest = servers; words_next(&rest, &name);) {
		if (user_name_same(s->dir->config, name, bytes_of(s->server)))
			own = name;
	}
	for (struct bytes rest = servers; words_next(&rest, &name); count++)
		index += bytes_compare(name, own) < 0;
	dir_answer(s, c->tag, "OK", arena_printf(&c->arena, MUPDATE_SLOT "%zu %zu] %s", index, count, c->text));
}

static void answer_found(struct dir_session *s, const struct dir_change *c)
{
	struct buffer out = { 0 };

	if (c->is_ok && c->after.state != RECORD_NONE)
		dir_write_record(&out, c->tag, c->name, &c->after);
	conn_write_buffer(s->conn, &out);
}

static bool cmd_find(struct dir_session *s, const struct mupdate_line *line)
{
	if (s->dir->etcd != NULL && line->args[0].n > 0 && line->args[0].n <= RECORD_NAME_MAX) {
		read_in_store(s, line->tag, line->args[0], false);
		return true;
	}
	return find_here(s, line);
}

/* The first mailbox below a name that is not on a server: whether that can rename or delete the whole tree. */
static bool cmd_below(struct dir_session *s, const struct mupdate_line *line)
{
	struct buffer prefix = { 0 }, out = { 0 };
	struct record_cursor c;
	struct record record;
	struct bytes name;
	struct kv_txn *t = kv_read(s->dir->kv, NULL);
	bool ok = t != NULL;

	buffer_add(&prefix, line->args[0]);
	buffer_add_u8(&prefix, '.');
	if (ok) {
		record_cursor_open(t, buffer_bytes(&prefix), false, &c);
		while (out.n == 0 && record_cursor_get(&c, &name, &record) &&
		       bytes_starts(name, buffer_bytes(&prefix))) {
			const size_t mark = prefix.n + bytes_find(bytes_from(name, prefix.n), '!');

			/* No name of the domain "example.com!" is below "example". */
			if (mark < name.n) {
				record_cursor_seek(&c, bytes_sub(name, 0, mark), '!' + 1);
				continue;
			}
			if (record.state == RECORD_ACTIVE &&
			    !location_same_server(location_of(record.location).server, line->args[1]))
				dir_write_record(&out, line->tag, name, &record);
			record_cursor_next(&c);
		}
		ok = record_cursor_close(&c);
	}
	conn_write(s->conn, buffer_bytes(&out));
	dir_answer(s, line->tag, ok ? "OK" : "NO", ok ? "Search completed" : "the directory cannot be read now");
	kv_end(&t);
	buffer_fini(&prefix);
	buffer_fini(&out);
	return true;
}

static bool cmd_list(struct dir_session *s, const struct mupdate_line *line)
{
	dir_moves_target_lists(s->dir, bytes_of(s->server));
	dir_awaited_listing(s, line);
	dir_list_begin(s, LIST_FIND_ALL, line);
	return s->list.kind == LIST_NONE;
}

static bool cmd_prefix(struct dir_session *s, const struct mupdate_line *line)
{
	dir_list_begin(s, LIST_PREFIX, line);
	return s->list.kind == LIST_NONE;
}

static bool cmd_update(struct dir_session *s, const struct mupdate_line *line)
{
	dir_list_begin(s, LIST_UPDATE, line);
	return s->list.kind == LIST_NONE;
}

/* UPDATE with an empty list: no name contains a NUL. */
static bool cmd_changes(struct dir_session *s, const struct mupdate_line *line)
{
	buffer_add_u8(&s->list.prefix, '\0');
	return cmd_update(s, line);
}

static bool cmd_clock(struct dir_session *s, const struct mupdate_line *line)
{
	struct buffer reading = { 0 };

	time_trust_compare("", CLOCK_WITNESS, line->args[0]);
	time_trust_reading(&reading);
	buffer_add_u8(&reading, '\0');
	dir_answer(s, line->tag, "OK", (const char *)reading.p);
	buffer_fini(&reading);
	return true;
}

static const struct command_row rows[] = {
	{ "ACTIVATE", 3, 3, T_WRITES | T_MASTER, cmd_activate, NULL },
	{ "AUTHENTICATE", 0, MUPDATE_ARGS_MAX, T_FRONTEND, cmd_again, NULL },
	{ "COMPRESS", 1, 1, T_FRONTEND, cmd_compress, NULL },
	{ "DEACTIVATE", 2, 2, T_WRITES | T_MASTER, cmd_deactivate, NULL },
	{ "DELETE", 1, 1, T_WRITES | T_MASTER, cmd_delete, NULL },
	{ "FIND", 1, 1, T_FRONTEND, cmd_find, NULL },
	{ "LIST", 0, 1, T_FRONTEND, cmd_list, NULL },
	{ "LOGOUT", 0, 0, T_STREAMING | T_FRONTEND, cmd_logout, NULL },
	{ "NOOP", 0, 0, T_STREAMING | T_FRONTEND, cmd_noop, NULL },
	{ "RESERVE", 2, 2, T_WRITES | T_MASTER, cmd_reserve, NULL },
	{ "UPDATE", 0, DIR_FILTERS_MAX, T_FRONTEND, cmd_update, NULL },
	{ "XBELOW", 2, 2, 0, cmd_below, NULL },
	{ "XCHANGES", 0, 0, T_FRONTEND, cmd_changes, NULL },
	{ "XCLOCK", 1, 1, T_STREAMING, cmd_clock, NULL },
	{ "XDIGEST", 1, 2, 0, NULL, dir_digests_send },
	{ "XFORCE", 2, 2, T_MASTER, NULL, dir_force },
	{ "XFORGET", 1, 1, T_MASTER, NULL, dir_frontends_forget },
	{ "XFRONTEND", 4, 5, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_front },
	{ "XGRANTS", 3, 3, T_STREAMING | T_FRONTEND, NULL, dir_range_of_grants },
	{ "XGROUPS", 1, 1, T_STREAMING | T_FRONTEND, NULL, dir_range_of_groups },
	{ "XJOIN", 9, 10, T_MASTER, NULL, dir_join },
	{ "XLOCATIONS", 0, 0, T_FRONTEND, NULL, dir_range_of_locations },
	{ "XPAGE", 5, 5, T_FRONTEND, NULL, dir_range_of_choice },
	{ "XPREFIX", 1, 1, T_FRONTEND, cmd_prefix, NULL },
	{ "XPROMOTE", 2, 2, T_STREAMING | T_MASTER, NULL, dir_promote },
	{ "XRANGE", 3, 3, T_STREAMING | T_FRONTEND, NULL, dir_range_of_names },
	{ "XREGACK", 1, 1, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_confirm_ack },
	{ "XREGFIND", 3, 3, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_find },
	{ "XREGFOLLOW", 0, 0, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_follow },
	{ "XREGGET", 1, 1, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_get },
	{ "XREGLIST", 2, 2, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_list },
	{ "XREGOFFER", 1, 1, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_offer },
	{ "XREGOPEN", 0, 0, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_open },
	{ "XREGPULL", 2, 2, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_pull },
	{ "XREGPUT", 1, MUPDATE_ARGS_MAX, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_put },
	{ "XREGSELECT", 3, 3, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_select },
	{ "XREGSINCE", 1, 1, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_since },
	{ "XREGSYNCED", 0, 1, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_registry_synced },
	{ "XREGWAIT", 0, 1, T_STREAMING | T_MASTER, NULL, dir_confirm_wait },
	{ "XREIGN", 4, 4, T_STREAMING | T_MASTER, NULL, dir_term },
	{ "XRENAME", 2, 2, T_MASTER, NULL, dir_rename_begin },
	{ "XRENAMECANCEL", 2, 2, T_MASTER, NULL, dir_rename_cancel },
	{ "XRENAMEDONE", 2, 2, T_MASTER, NULL, dir_rename_done },
	{ "XROWS", 3, 3, 0, NULL, dir_digests_send_rows },
	{ "XRELIEVE", 1, 1, T_MASTER, NULL, dir_complaints_relieve },
	{ "XRELIEVED", 3, 3, T_MASTER, NULL, dir_complaints_note_relief },
	{ "XUNSERVED", 4, 6, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_complaints_receive },
	{ "XVOTE", 6, 6, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_complaints_receive },
	{ "XSERVE", 7, 7, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_serve },
	{ "XTOLD", 1, 2, T_MASTER, NULL, dir_told },
	{ "XUPDATE", 1, 1, T_FRONTEND, NULL, dir_resume_begin },
	{ "XUSER", 3, 3, T_STREAMING | T_MASTER, NULL, dir_job_begin },
	{ "XUSERDONE", 3, 4, T_STREAMING | T_MASTER, NULL, dir_job_done },
	{ "XUSERMOVED", 5, 5, T_STREAMING | T_MASTER, NULL, dir_move_commit },
	{ "XUSERSTATE", 5, 6, T_STREAMING | T_MASTER, NULL, dir_move_state },
	{ "XUSERTHAW", 3, 3, T_STREAMING | T_MASTER, NULL, dir_move_thaw },
	{ "XWATCH", 0, 1, T_STREAMING | T_MASTER | T_FRONTEND, NULL, dir_watch },
};

static const struct command_row *row_of(struct bytes word)
{
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (bytes_equal_str(word, rows[i].word))
			return &rows[i];
	}
	return NULL;
}

static bool run_command(struct dir_session *s, const struct mupdate_line *line, const struct command_row *row)
{
	const char *refusal = NULL;
	const enum admission admission = dir_accounts_admit(s, line, &refusal);

	if (admission == ADMISSION_HELD || (admission == ADMISSION_REFUSED && s->writes > 0))
		return false;
	if (admission == ADMISSION_REFUSED)
		dir_answer(s, line->tag, "NO", refusal);
	else if (row->fn != NULL)
		return row->fn(s, line);
	else
		row->extends(s, line);
	return true;
}

bool dir_command(struct dir_session *s, const struct mupdate_line *line)
{
	const struct command_row *row = row_of(line->word);
	const char *complaint = NULL;

	if (s->writes > 0 && (row == NULL || (row->traits & T_WRITES) == 0))
		return false;
	if (row == NULL)
		complaint = "Unrecognized command";
	else if (s->is_restricted && (row->traits & T_FRONTEND) == 0)
		complaint = "not allowed for one of frontend_accounts";
	else if (s->is_streaming && (row->traits & T_STREAMING) == 0)
		complaint = "not legal when streaming";
	else if (line->count < row->min || line->has_atom)
		complaint = "Missing arguments";
	else if (line->count > row->max)
		complaint = "Too many arguments";
	if (complaint != NULL) {
		if (s->writes > 0)
			return false;
		return dir_bad(s, line->tag, complaint);
	}
	s->failures = 0;
	if (s->dir->is_follower && (row->traits & T_MASTER) != 0) {
		/* It waits for NOOPs before it, as answers come in the order of the commands. */
		if (s->writes > 0)
			return false;
		dir_answer(s, line->tag, "BAD", "read-only session");
		return true;
	}
	return run_command(s, line, row);
}

static void log_move(struct directory *d, const struct dir_change *c)
{
	if (dir_move_has(d, c->name))
		return; /* somebody wants it so */
	log_event(LOG_WARNING, "directory.mailbox.moved", LOG_BYTES("mbox", c->name),
	          LOG_BYTES("from", c->before.location), LOG_BYTES("to", c->after.location));
}

static void ignored(struct directory *d, const struct dir_change *c)
{
	(void)atomic_fetch_add(&d->ignored, 1);
	log_event(LOG_DEBUG, "directory.write.ignored", LOG_BYTES("server", c->server), LOG_BYTES("member", c->member),
	          LOG_BYTES("mbox", c->name));
}

void dir_changes_done(void *arg, struct dir_change *first)
{
	struct directory *d = arg;

	/* Followers are told before anybody is answered: whoever hears an OK may rely on a NOOP in an update session.
	 */
	for (struct dir_change *c = first; c != NULL; c = c->next) {
		if (c->kind == CHANGE_NONE)
			continue;
		if (c->is_changed && c->history_serial != 0)
			d->history_serial = c->history_serial;
		if (c->is_ignored)
			ignored(d, c);
		if (c->kind == CHANGE_PARTITION) {
			dir_partition_noted(d, c);
		} else if (c->kind == CHANGE_HOLD) {
			dir_hold_done(d, c);
		} else if (c->kind == CHANGE_FRONTEND) {
			if (c->is_ok)
				dir_frontends_load(d);
		} else if (c->kind == CHANGE_AWAIT || c->kind == CHANGE_TOLD) {
			dir_awaited_done(d, c);
		} else if (c->kind >= CHANGE_JOB && c->kind != CHANGE_MOVE_ROW) {
			dir_resume_before_job(d);
			dir_jobs_noted(d, c);
		} else if (c->kind != CHANGE_RECORD && c->kind != CHANGE_MOVE_ROW) {
			dir_term_done(d, c);
		} else if (c->is_changed) {
			if (c->before.state == RECORD_NONE)
				(void)atomic_fetch_add(&d->records, 1);
			if (c->after.state == RECORD_NONE)
				(void)atomic_fetch_sub(&d->records, 1);
			if (c->is_move) {
				(void)atomic_fetch_add(&d->moves, 1);
				log_move(d, c);
			}
			dir_broadcast(d, c);
		}
		if (c->kind == CHANGE_MOVE_ROW)
			dir_move_row_noted(d, c);
		dir_accounts_noted(d, c);
	}
	dir_resume_send_all(d);
	while (first != NULL) {
		struct dir_change *c = first;
		struct dir_session *s = dir_session_find(d, c->session);

		first = c->next;
		if (s != NULL && c->is_barrier && !c->is_ok) {
			/* Clients take any answer to NOOP as proof that their list is current. */
			conn_abort(s->conn);
		} else if (s != NULL) {
			if (c->is_not_master)
				dir_refused(s);
			if (c->kind == CHANGE_NONE && !c->is_barrier)
				answer_found(s, c);
			if (c->kind == CHANGE_PARTITION)
				dir_partition_decided(s, c);
			else if (c->is_barrier)
				s->noop_tag = bytes_to_str(c->tag);
			else if (c->kind == CHANGE_RECORD && c->command == RECORD_RESERVE && c->is_ok && s->has_joined)
				answer_reserved(s, c);
			else
				dir_answer(s, c->tag, c->is_ok ? "OK" : "NO", c->text);
			s->writes--;
			dir_session_resume(s);
		}
		change_free(&c);
	}
}

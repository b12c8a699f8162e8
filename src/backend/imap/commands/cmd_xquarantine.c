/* XQUARANTINE, for `roost quarantine` (docs/internals/formats.md, "Accounts"): "LIST"; "DELETE" "id"; "RESTORE" "id"
 * "user"; "FOLDER" "id" "user". */
#include <inttypes.h>
#include <stdlib.h>

#include "alloc.h"
#include "answer.h"
#include "dispatch.h"
#include "quarantine.h"
#include "quarantine_end.h"

#define MAX_LISTED 100000 /* copies of one partition */

/* It is made on the pool, and may outlive the session. */
struct copy_list {
	struct backend *backend;
	struct buffer out;
	bool is_ok;
	struct fault why;
};

static void list_copy(struct copy_list *l, struct store_view *v, size_t partition, const struct quarantined *q)
{
	uint64_t mailboxes = 0, messages = 0, bytes = 0;
	struct buffer name = { 0 };
	struct arena a = { 0 };
	struct view_names it;
	struct bytes hidden;
	struct mailbox m;
	bool has_root = false;

	for (quarantine_names(v, q, &a, &it); view_names_next(&it, &hidden, &m.id); mailboxes++) {
		if (store_view_mailbox_by_id(v, m.id, &m, &l->why) != STORE_OK)
			continue;
		buffer_clear(&name);
		quarantine_reveal_name(hidden, m.id, BYTES_NONE, &name);
		has_root = has_root || name.n == 0;
		messages += m.exists;
		bytes += m.bytes;
	}
	view_names_end(&it);
	buffer_addf(&l->out,
	            "* XQUARANTINE id=%s partition=%s account=%.*s reason=%.*s time=%" PRIu64 " mailboxes=%" PRIu64
	            " messages=%" PRIu64 " bytes=%" PRIu64 " has_root=%d root=",
	            q->id, l->backend->stores->names[partition], BYTES_FMT(q->account), BYTES_FMT(q->reason), q->time,
	            mailboxes, messages, bytes, has_root);
	buffer_add_hex(&l->out, q->root);
	buffer_add_str(&l->out, "\r\n");
	buffer_fini(&name);
	arena_fini(&a);
}

static void list_copies(void *arg)
{
	struct copy_list *l = arg;

	for (size_t i = 0; l->is_ok && i < l->backend->stores->count; i++) {
		struct store_view *v = store_view_open(l->backend->stores->stores[i], &l->why);
		char id[QUARANTINE_ID_LENGTH + 1] = "";
		struct quarantined q;

		l->is_ok = v != NULL;
		for (size_t count = 0; l->is_ok && count < MAX_LISTED && quarantine_next(v, id); count++) {
			if (quarantine_read(v, bytes_of(id), &q))
				list_copy(l, v, i, &q);
		}
		store_view_close(&v);
	}
}

static void copies_listed(struct client *c, void *arg)
{
	struct session *s = (struct session *)c;
	struct copy_list *l = arg;

	if (c != NULL && s->cmd != NULL) {
		session_write(s, buffer_bytes(&l->out));
		session_resume(s, l->is_ok ? answer_ok(s->cmd, "listed") : answer_fault(s, s->cmd, &l->why));
	}
	buffer_fini(&l->out);
	free(l);
}

struct waiting_client {
	struct shard *shard;
	uint64_t id;
};

static void copy_ended(void *arg, const struct fault *why)
{
	struct waiting_client *w = arg;
	struct session *s = map_get_u64(&w->shard->clients, w->id);

	free(w);
	if (s == NULL)
		return;
	client_end_wait(&s->client);
	session_resume(s, why == NULL ? answer_ok(s->cmd, "done") : answer_fault(s, s->cmd, why));
}

static enum cmd_step end_copy(struct session *s, enum quarantine_ending how, struct bytes id, struct bytes user)
{
	struct waiting_client *w = must_alloc(sizeof(*w));

	*w = (struct waiting_client){ s->client.shard, s->client.id };
	s->client.waiting++;
	quarantine_end(s->backend, id, how, user, copy_ended, w);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_xquarantine(struct session *s, struct command *cmd)
{
	const struct bytes *words = cmd->c.words;
	const size_t count = cmd->c.word_count;

	if (!s->identity.is_admin)
		return answer_no(cmd, "NOPERM", "only administrators may");
	if (count == 1 && bytes_equal_nocase_str(words[0], "LIST")) {
		struct copy_list *l = must_alloc(sizeof(*l));

		*l = (struct copy_list){ .backend = s->backend, .is_ok = true };
		(void)client_read(&s->client, list_copies, copies_listed, l);
		return CMD_WANT_COMMIT;
	}
	if (count == 2 && bytes_equal_nocase_str(words[0], "DELETE"))
		return end_copy(s, QUARANTINE_DELETE, words[1], BYTES_NONE);
	if (count == 3 && bytes_equal_nocase_str(words[0], "RESTORE"))
		return end_copy(s, QUARANTINE_RESTORE, words[1], words[2]);
	if (count == 3 && bytes_equal_nocase_str(words[0], "FOLDER"))
		return end_copy(s, QUARANTINE_TO_FOLDER, words[1], words[2]);
	return answer_bad(cmd, "expected LIST, DELETE, RESTORE or FOLDER with its arguments");
}

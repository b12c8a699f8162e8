/* deleted_window.c - every server is asked about every user, because folders and earlier users of a name can be
 * anywhere. */
#include "deleted_window.h"

#include "arena_grow.h"
#include "deleted_users_wire.h"
#include "json_values.h"
#include "master_call.h"
#include "names.h"

/* ARGUMENTS are given. Returns an array with each server's response, or NULL. */
static json_t *call_every_server(const struct masters *m, const char *method, json_t *arguments)
{
	json_t *responses = json_array();

	for (size_t i = 0; responses != NULL && i < m->cluster.server_count; i++) {
		struct master_call call;
		struct fault why;

		master_call_open_server(&call, m->config, m->cluster.servers[i].name);
		call.patience_ms = 0;
		if (json_array_append_new(responses, master_call_send(&call, method, json_incref(arguments), BYTES_NONE,
		                                                      &why)) != 0) {
			json_decref(responses);
			responses = NULL;
		}
		master_call_close(&call);
	}
	json_decref(arguments);
	return responses;
}

/* The period is that for which the lists of all servers are complete. */
static json_t *new_inboxes_of_period(struct deleted_window *w, const json_t *responses)
{
	json_t *roots = json_array();
	const json_t *response, *name;
	struct bytes inbox;
	int64_t time;
	size_t i, k;

	w->since = 0;
	json_array_foreach (responses, i, response) {
		time = (int64_t)json_get_number(response, "since");
		w->since = time > w->since ? time : w->since;
	}
	json_array_foreach (responses, i, response) {
		json_array_foreach (json_object_get(response, "names"), k, name) {
			if (names_is_deleted(jmap_bytes(name), &inbox, &time) && time >= w->since &&
			    map_put(&w->inboxes, inbox, w) == NULL)
				(void)json_array_append_new(roots, jmap_string(inbox));
		}
	}
	return roots;
}

static bool read_deleted_trees(struct masters *m, json_t *roots, struct kept_rows *rows)
{
	json_t *responses = call_every_server(m, DELETED_TREES_CALL, json_pack("{s:O}", "roots", roots));
	const json_t *response, *mailbox;
	size_t i, k;

	if (responses == NULL)
		return false;
	json_array_foreach (responses, i, response) {
		json_array_foreach (json_object_get(response, "mailboxes"), k, mailbox) {
			rows->at = arena_grow(&m->arena, rows->at, rows->count, &rows->cap, sizeof(*rows->at));
			rows->at[rows->count++] = (struct kept_row){
				.name = arena_copy(&m->arena, json_get_bytes(mailbox, "name")),
				.server = bytes_of(m->cluster.servers[i].name),
				.account = arena_copy(&m->arena, json_get_bytes(mailbox, "account")),
				.owner = arena_copy(&m->arena, json_get_bytes(mailbox, "owner")),
				.messages = json_get_number(mailbox, "messages"),
			};
		}
	}
	json_decref(responses);
	return true;
}

bool deleted_window_extend(struct deleted_window *w, size_t count, struct kept_rows *rows)
{
	json_t *responses = call_every_server(w->masters, DELETED_INBOXES_CALL,
	                                      json_pack("{s:I s:I}", "before", (json_int_t)w->since, "limit",
	                                                (json_int_t)count));
	json_t *roots = responses != NULL ? new_inboxes_of_period(w, responses) : NULL;
	const bool ok = roots != NULL && (json_array_size(roots) == 0 || read_deleted_trees(w->masters, roots, rows));

	json_decref(roots);
	json_decref(responses);
	return ok;
}

/* managesieve_global.c - the head of the table names the last operation, so that a change that a frontend sends again
 * after a failover, or to another server, is answered as the first time. */
#include "managesieve_global.h"

#include "registry.h"
#include "site_call.h"
#include "site_table.h"

struct global_change {
	struct site_call site;
	struct intent intent;
	struct intent_answer answer;
	const char *operation; /* NULL: the client has sent none */
};

bool global_scripts_are_the_sites(void)
{
	struct registry_txn *t = registry_read();
	const enum certainty are_kept = registry_certainty(t, REGISTRY_TO_READ, accounts_are_kept(t));

	registry_end(&t);
	return are_kept != CERTAIN_NO;
}

static enum store_result apply_change(struct global_change *x, struct registry_txn *t, json_t *head)
{
	const struct intent_script *in = &x->intent.script;
	const bool exists = in->name.n > 0 && site_table_has(t, &site_scripts, in->name);
	const bool is_active = bytes_equal_str(in->name, json_get_text(head, "active"));

	if (in->how == SCRIPT_PUT) {
		if (!exists && json_get_number(head, "count") >= in->most)
			return STORE_LIMIT;
		x->site.has_more = !site_table_put(t, &site_scripts, in->name, in->record, x->site.id);
	} else if (!exists && (in->how != SCRIPT_ACTIVATE || in->name.n > 0)) {
		return STORE_GONE;
	} else if (in->how == SCRIPT_ACTIVATE) {
		registry_set_text(head, "active", in->name);
	} else if (in->how == SCRIPT_DELETE) {
		if (is_active)
			return STORE_CONFLICT;
		site_table_remove(t, &site_scripts, in->name);
	} else {
		if (site_table_has(t, &site_scripts, in->new_name))
			return STORE_EXISTS;
		site_table_rename(t, &site_scripts, in->name, in->new_name);
		if (is_active)
			registry_set_text(head, "active", in->new_name);
	}
	return STORE_OK;
}

static bool decide_change(struct site_call *c, struct registry_txn *t)
{
	struct global_change *x = (struct global_change *)c;
	const struct bytes operation = bytes_of(x->operation != NULL ? x->operation : c->id);
	json_t *head;

	if (!site_scripts_are_migrated(t, c->call.user.server->name))
		return mail_unavailable(&c->error, CAUSE_NOT_READY,
		                        "the global scripts are being migrated: try again later");
	head = site_table_edit_head(t, &site_scripts);
	x->answer.result = STORE_OK;
	if (bytes_equal_str(operation, json_get_text(head, "operation")))
		return true;
	x->answer.result = apply_change(x, t, head);
	if (x->answer.result == STORE_OK && !c->has_more)
		registry_set_text(head, "operation", operation);
	return true;
}

static const char *operation_text(const struct operation_id *id, struct arena *a)
{
	char session[2 * SESSION_ID_SIZE + 1];

	bytes_write_hex(session, bytes_make(id->session, SESSION_ID_SIZE));
	return arena_printf(a, "%u.%s", id->number, session);
}

void global_scripts_change(struct managesieve_session *s, const struct intent_script *in, mail_done_fn *done)
{
	struct global_change *x = mail_call_new(sizeof(*x), &s->user, done);
	struct arena *a = &x->site.call.arena;

	x->intent.op = INTENT_SCRIPT;
	x->intent.script = (struct intent_script){ .how = in->how,
		                                   .name = arena_copy(a, in->name),
		                                   .new_name = arena_copy(a, in->new_name),
		                                   .record = arena_copy(a, in->record),
		                                   .most = in->most };
	x->operation = s->client.has_operation ? operation_text(&s->client.operation, a) : NULL;
	x->site.call.result.intent = &x->intent;
	x->site.call.result.answer = &x->answer;
	site_call_run(&x->site, decide_change);
}

struct script_walk {
	const char *active;
	global_script_fn *fn;
	void *arg;
};

static bool report_script(void *arg, struct bytes name, const json_t *record)
{
	const struct script_walk *w = arg;

	(void)record;
	w->fn(w->arg, name, bytes_equal_str(name, w->active));
	return true;
}

bool global_scripts_each(const struct backend *b, global_script_fn *fn, void *arg)
{
	struct registry_txn *t = registry_read();
	struct script_walk w = { json_get_text(site_table_head(t, &site_scripts), "active"), fn, arg };
	const bool are_migrated = site_scripts_are_migrated(t, b->server);

	if (are_migrated)
		registry_list(t, site_scripts.kind, BYTES_NONE, BYTES_NONE, report_script, &w);
	registry_end(&t);
	return are_migrated;
}

/* managesieve_scripts.c - the commands about scripts. Changes are decided by the writer (ops_script.c), or for
 * global scripts in the registry (managesieve_global.c). */
#include <stdlib.h>

#include "alloc.h"
#include "managesieve_global.h"
#include "quota.h"
#include "script_cache.h"
#include "script_rules.h"
#include "scripts.h"
#include "sieve_records.h"
#include "view_scripts.h"

static_assert(MANAGESIEVE_NAME_MAX == SCRIPT_NAME_MAX && SCRIPT_NAME_MAX < ATTRIBUTE_NAME_MAX, "names must fit");

/* A master refuses a user whose INBOX has moved in the same words as a replica. */
static enum cause cause_of_script_result(const struct managesieve_session *s, enum store_result result)
{
	if (result == STORE_NOT_MASTER && backend_may_serve(s->backend))
		return CAUSE_MOVING;
	return result == STORE_BAD ? CAUSE_NOT_READY : store_result_cause(result);
}

void managesieve_answer_result(struct managesieve_session *s, enum store_result result)
{
	static const char *const answers[STORE_FAILED + 1] = {
		[STORE_OK] = "OK\r\n",
		[STORE_GONE] = "NO (NONEXISTENT) \"there is no such script\"\r\n",
		[STORE_EXISTS] = "NO (ALREADYEXISTS) \"another script has that name\"\r\n",
		[STORE_CONFLICT] = "NO (ACTIVE) \"the active script cannot be deleted\"\r\n",
		[STORE_OVER_QUOTA] = "NO (QUOTA) \"your quota has no room for the script\"\r\n",
		[STORE_NO_SPACE] = "NO (TRYLATER) \"the server's disk is full\"\r\n",
		[STORE_BAD] =
			"NO (TRYLATER) \"scripts cannot be stored until all members of the server are upgraded\"\r\n",
	};
	const enum cause cause = cause_of_script_result(s, result);

	script_count_result(s->backend, result);
	if (cause != CAUSE_UNNAMED)
		line_session_report_cause(&s->front.line, cause);
	if (result == STORE_LIMIT)
		managesieve_answer(&s->front, "NO (QUOTA/MAXSCRIPTS)",
		                   s->inbox.n > 0 ? SCRIPTS_ARE_TOO_MANY : "too many global scripts (limit: 1000)");
	else if (answers[result] != NULL)
		managesieve_answer_lines(&s->front, bytes_of(answers[result]));
	else if (result == STORE_NO_MAILBOX)
		line_session_end(&s->front.line, "BYE \"you have no INBOX here\"");
	else if (result == STORE_NOT_MASTER)
		line_session_end(&s->front.line, "BYE (TRYLATER) \"this member is not the master\"");
	else
		line_session_end(&s->front.line, "BYE (TRYLATER) \"the mail store has a problem\"");
}

static size_t most_scripts(const struct managesieve_session *s)
{
	return s->inbox.n == 0 ? GLOBAL_SCRIPTS_MAX : (size_t)config_number(s->backend->cfg, "sieve_maxscripts");
}

/* False: answered. */
static bool script_size_is_allowed(struct managesieve_session *s, uint64_t size)
{
	if (script_size_fits(s->backend, size))
		return true;
	managesieve_answer(&s->front, "NO (QUOTA/MAXSIZE)", SCRIPT_IS_TOO_LARGE);
	return false;
}

struct script_count {
	struct bytes wanted;
	size_t others;
};

static void count_other_script(void *arg, struct bytes name, bool is_active)
{
	struct script_count *c = arg;

	(void)is_active;
	c->others += !bytes_equal(name, c->wanted);
}

static enum store_result room_for_script(struct managesieve_session *s, struct store_view *v, mailbox_id_t inbox,
                                         struct bytes wanted, uint64_t size)
{
	uint64_t more[QUOTA_RESOURCES] = { [QUOTA_STORAGE] = size };
	struct view_scripts it;
	struct quota q;
	size_t count = 0;
	bool is_new = true;
	struct script_count global = { .wanted = wanted };

	if (inbox == 0 && global_scripts_each(s->backend, count_other_script, &global))
		return global.others < GLOBAL_SCRIPTS_MAX ? STORE_OK : STORE_LIMIT;
	for (store_view_scripts(v, inbox, &it); view_scripts_next(&it); count++) {
		if (bytes_equal(it.name, wanted)) {
			is_new = false;
			more[QUOTA_STORAGE] = size > it.text.n ? size - it.text.n : 0;
		}
	}
	if (view_scripts_end(&it) != STORE_OK)
		return STORE_FAILED;
	if (is_new && count >= most_scripts(s))
		return STORE_LIMIT;
	if (inbox != 0 && store_view_quota_of(v, buffer_bytes(&s->inbox), &q, NULL) == STORE_OK &&
	    quota_is_exceeded_by(&q, more))
		return STORE_OVER_QUOTA;
	return STORE_OK;
}

static void write_script_name(void *out, struct bytes name, bool is_active)
{
	managesieve_write_string(out, name);
	buffer_add_str(out, is_active ? " ACTIVE\r\n" : "\r\n");
}

static enum store_result send_script_names(struct managesieve_session *s, struct store_view *v, mailbox_id_t inbox)
{
	enum store_result result = STORE_OK;
	struct buffer out = { 0 };
	struct view_scripts it;

	if (inbox != 0 || !global_scripts_each(s->backend, write_script_name, &out)) {
		for (store_view_scripts(v, inbox, &it); view_scripts_next(&it);)
			write_script_name(&out, it.name, it.is_active);
		result = view_scripts_end(&it);
	}
	conn_write_buffer(s->client.conn, &out);
	return result;
}

static enum store_result send_script(struct managesieve_session *s, struct store_view *v, mailbox_id_t inbox,
                                     struct bytes name)
{
	struct buffer out = { 0 };
	struct arena a = { 0 };
	struct bytes record;
	struct fault why;
	const enum store_result result = scripts_record(s->backend, v, inbox, name, &a, &record, &why);

	if (result == STORE_OK) {
		managesieve_write_literal(&out, bytes_from(record, SCRIPT_DIGEST_SIZE));
		buffer_add_str(&out, "\r\n");
		conn_write(s->client.conn, buffer_bytes(&out));
	}
	buffer_fini(&out);
	arena_fini(&a);
	return result == STORE_NO_MAILBOX ? STORE_GONE : result;
}

static void answer_change(struct managesieve_session *s, const struct intent_script *in, enum store_result result)
{
	if (result == STORE_OK)
		script_log_change(s->client.id, s->front.line.identity.user, in);
	managesieve_answer_result(s, result);
}

static void script_changed(struct client *c, struct submission *sub)
{
	answer_change((struct managesieve_session *)c, &sub->intent.script, sub->request.answer.result);
}

static void global_script_changed(struct client *c, const struct mail_result *r)
{
	struct managesieve_session *s = (struct managesieve_session *)c;

	if (r->error.code == MAIL_OK) {
		answer_change(s, &r->intent->script, r->answer->result);
		return;
	}
	line_session_report_cause(&s->front.line, mail_error_cause(&r->error));
	managesieve_answer(&s->front, "NO (TRYLATER)", r->error.why.what);
}

static void change_script(struct managesieve_session *s, enum script_change how, const struct managesieve_command *cmd)
{
	struct submission *sub = submission_new(&s->client);

	sub->intent.op = INTENT_SCRIPT;
	sub->intent.script = (struct intent_script){
		.how = how,
		.inbox = arena_copy(&sub->arena, buffer_bytes(&s->inbox)),
		.name = arena_copy(&sub->arena, cmd->args[0]),
		.new_name = how == SCRIPT_RENAME ? arena_copy(&sub->arena, cmd->args[1]) : BYTES_NONE,
		.record = how == SCRIPT_PUT ? script_record(cmd->args[1], &sub->arena) : BYTES_NONE,
		.most = most_scripts(s),
	};
	if (s->inbox.n == 0 && global_scripts_are_the_sites()) {
		global_scripts_change(s, &sub->intent.script, global_script_changed);
		submission_free(sub);
	} else {
		client_submit(&s->client, sub, script_changed);
	}
}

/* Compiling can take long, so it is done on the pool. */
struct script_check {
	struct arena arena;
	struct managesieve_command cmd;
	struct bytes text;
	const struct backend *backend;
	bool compiles;
	struct fault why;
};

static void compile_on_pool(void *arg)
{
	struct script_check *check = arg;

	check->compiles = script_compiles(check->backend, check->text, &check->why);
}

static void script_checked(struct client *c, void *arg)
{
	struct managesieve_session *s = (struct managesieve_session *)c;
	struct script_check *check = arg;

	if (s != NULL && s->front.line.state != LINE_ENDING) {
		const bool stores = check->compiles && check->cmd.verb == MANAGESIEVE_PUTSCRIPT;

		if (stores)
			change_script(s, SCRIPT_PUT, &check->cmd);
		c->has_operation = false;
		if (!check->compiles)
			managesieve_answer(&s->front, "NO", check->why.what);
		else if (!stores)
			managesieve_answer_result(s, STORE_OK);
	}
	arena_fini(&check->arena);
	free(check);
}

/* The script is the last argument of CMD. */
static void check_script(struct managesieve_session *s, const struct managesieve_command *cmd)
{
	struct script_check *check = must_calloc(1, sizeof(*check));

	check->cmd = *cmd;
	for (size_t i = 0; i < cmd->count; i++)
		check->text = check->cmd.args[i] = arena_copy(&check->arena, cmd->args[i]);
	check->backend = s->backend;
	client_work(&s->client, compile_on_pool, script_checked, check);
}

void managesieve_do(struct managesieve_session *s, struct store_view *v, mailbox_id_t inbox,
                    const struct managesieve_command *cmd)
{
	switch (cmd->verb) {
	case MANAGESIEVE_HAVESPACE:
		if (script_size_is_allowed(s, cmd->number))
			managesieve_answer_result(s, room_for_script(s, v, inbox, cmd->args[0], cmd->number));
		break;
	case MANAGESIEVE_CHECKSCRIPT:
		check_script(s, cmd);
		break;
	case MANAGESIEVE_LISTSCRIPTS:
		managesieve_answer_result(s, send_script_names(s, v, inbox));
		break;
	case MANAGESIEVE_GETSCRIPT:
		managesieve_answer_result(s, send_script(s, v, inbox, cmd->args[0]));
		break;
	case MANAGESIEVE_PUTSCRIPT:
		if (cmd->args[1].n == 0) /* RFC 5804 section 2.6 */
			managesieve_answer(&s->front, "NO", SCRIPT_IS_EMPTY);
		else if (script_size_is_allowed(s, cmd->args[1].n))
			check_script(s, cmd);
		break;
	case MANAGESIEVE_SETACTIVE:
		change_script(s, SCRIPT_ACTIVATE, cmd);
		break;
	case MANAGESIEVE_DELETESCRIPT:
		change_script(s, SCRIPT_DELETE, cmd);
		break;
	case MANAGESIEVE_RENAMESCRIPT:
		change_script(s, SCRIPT_RENAME, cmd);
		break;
	default:
		managesieve_answer(&s->front, "NO", "unknown command");
		break;
	}
}

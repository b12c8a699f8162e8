/* mailbox_op.c - the steps of a change, each started by the answer to the one before: names are reserved at the
 * directory, the intents are committed, the directory is told the outcome. What fails before the commit is undone at
 * the directory; what fails after it is logged and left to the comparison of both lists. */
#include "mailbox_op.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "location.h"
#include "log.h"
#include "open_rename.h"
#include "placement.h"
#include "released_texts.h"

/* What the directory says of a name whose user is being renamed or deleted begins so. */
#define IN_USE "[INUSE] "

#define GATE_RETRY_MS 5

static void advance_op(struct mailbox_op *op);

struct mailbox_op *mailbox_op_for_server(struct shard *shard, mailbox_op_fn *ended, void *arg)
{
	struct mailbox_op *op = must_calloc(1, sizeof(*op));

	op->server = shard->server;
	op->shard = shard;
	op->ended = ended;
	op->arg = arg;
	op->partition = PARTITION_NONE;
	return op;
}

struct mailbox_op *mailbox_op_new(struct client *c, mailbox_op_fn *ended, void *arg)
{
	struct mailbox_op *op = mailbox_op_for_server(c->shard, ended, arg);

	op->operation = client_next_operation(c);
	op->origin = client_origin(c, &op->arena);
	op->is_for_client = true;
	return op;
}

static void set_names(struct mailbox_op *op, struct op_name **at, size_t *count, size_t n)
{
	*at = arena_array(&op->arena, n, sizeof(**at));
	*count = n;
}

static struct bytes copy(struct mailbox_op *op, struct bytes b)
{
	return arena_copy(&op->arena, b);
}

/* The name of the partition; unless it is chosen already, that of the mailbox NAME. */
static struct bytes place_with(struct mailbox_op *op, struct bytes name)
{
	if (op->partition == PARTITION_NONE)
		op->partition = placement_of(op->server, name);
	return bytes_of(op->server->stores->names[op->partition]);
}

static struct intent *set_intents(struct mailbox_op *op, size_t n, enum intent_op kind)
{
	op->intents = arena_array(&op->arena, n, sizeof(*op->intents));
	op->intent_count = n;
	for (size_t i = 0; i < n; i++)
		op->intents[i].op = kind;
	if (n > 0)
		op->intents[n - 1].operation = op->operation;
	return op->intents;
}

/* What a user's INBOX may hold from its beginning. NULL: it is none, or nothing is said of it. */
static const struct quota_limits *first_limits(struct mailbox_op *op, struct bytes name)
{
	const struct config *cfg = op->server->cfg;
	uint64_t storage = op->first_quota_kb > 0 ? op->first_quota_kb : config_number(cfg, "autocreate_quota"),
		 messages = config_number(cfg, "autocreate_quota_messages");
	struct quota_limits *l = NULL;

	if ((storage > 0 || messages > 0) && names_is_user_root(name)) {
		l = arena_zalloc(&op->arena, sizeof(*l));
		l->is_limited[QUOTA_STORAGE] = storage > 0;
		l->limit[QUOTA_STORAGE] = storage;
		l->is_limited[QUOTA_MESSAGE] = messages > 0;
		l->limit[QUOTA_MESSAGE] = messages;
	}
	return l;
}

static struct attribute_changes copy_changes(struct mailbox_op *op, const struct attribute_changes *from)
{
	struct attribute_change *at = arena_array(&op->arena, from->count, sizeof(*at));

	for (size_t i = 0; i < from->count; i++)
		at[i] = (struct attribute_change){ copy(op, from->at[i].user), copy(op, from->at[i].name),
			                           copy(op, from->at[i].value), from->at[i].is_set,
			                           copy(op, from->at[i].words_unique_below) };
	return (struct attribute_changes){ at, from->count, from->most };
}

static bool op_adjusts_subscriptions(const struct mailbox_op *op)
{
	return op->actor.n > 0 && !config_switch(op->server->cfg, "cyrus_behaviour");
}

/* The owner of NAME if their subscription is to change; otherwise empty. A client changes its user's own ones. */
static struct bytes subscriber_of(struct mailbox_op *op, struct bytes name)
{
	const struct names names = mail_names(op->server, op->actor, false);
	struct buffer owner = { 0 };

	if (!op_adjusts_subscriptions(op) || names_is_owner(&names, name, op->actor))
		return BYTES_NONE;
	(void)names_owner(&names, name, &owner);
	return arena_adopt(&op->arena, &owner);
}

void mailbox_op_create(struct mailbox_op *op, struct bytes name, struct bytes acl,
                       const struct attribute_changes *attributes)
{
	name = copy(op, name);
	acl = copy(op, acl);
	set_names(op, &op->reserve, &op->reserve_count, 1);
	set_names(op, &op->activate, &op->activate_count, 1);
	op->reserve[0] = op->activate[0] = (struct op_name){ name, acl };
	set_intents(op, 1, INTENT_CREATE)->create = (struct intent_create){
		.name = name, .acl = acl, .partition = place_with(op, name), .limits = first_limits(op, name)
	};
	op->intents[0].create.subscriber = subscriber_of(op, name);
	if (attributes != NULL)
		op->intents[0].create.attributes = copy_changes(op, attributes);
	op->must_activate = true;
}

static void add_name(struct mailbox_op *op, struct op_name **at, size_t *count, struct op_name name)
{
	struct op_name *more = arena_array(&op->arena, *count + 1, sizeof(*more));

	if (*count > 0)
		memcpy(more, *at, *count * sizeof(*more));
	more[(*count)++] = name;
	*at = more;
}

void mailbox_op_also_create(struct mailbox_op *op, struct bytes name, struct bytes acl,
                            const struct attribute_changes *attributes, bool is_subscribed, struct bytes user)
{
	struct intent *more = arena_array(&op->arena, op->intent_count + 2, sizeof(*more));
	const struct op_name one = { copy(op, name), copy(op, acl) };

	add_name(op, &op->reserve, &op->reserve_count, one);
	add_name(op, &op->activate, &op->activate_count, one);
	more[0].op = INTENT_CREATE;
	more[0].create = (struct intent_create){ .name = one.name,
		                                 .acl = one.acl,
		                                 .partition = place_with(op, name),
		                                 .limits = first_limits(op, one.name),
		                                 .subscriber = subscriber_of(op, name) };
	if (attributes != NULL)
		more[0].create.attributes = copy_changes(op, attributes);
	if (op->intent_count > 0)
		memcpy(more + 1, op->intents, op->intent_count * sizeof(*more));
	op->intents = more;
	op->intent_count++;
	if (is_subscribed) {
		more[op->intent_count].op = INTENT_SUBSCRIBE;
		more[op->intent_count++].subscribe = (struct intent_subscribe){ copy(op, user), one.name };
	}
	op->takes_existing = true;
}

void mailbox_op_delete(struct mailbox_op *op, const struct bytes *names, size_t count)
{
	struct bytes *mine = arena_array(&op->arena, count, sizeof(*mine));
	/* Who deletes one that is kept wants it gone. */
	const bool is_kept = count > 0 && names_is_deleted(names[0], NULL, NULL);

	for (size_t i = 0; i < count; i++)
		mine[i] = copy(op, names[i]);
	if (!is_kept && !op->keeps_nothing && mail_keeps_deleted(op->server)) {
		set_intents(op, 1, INTENT_SET_ASIDE)->set_aside = (struct intent_set_aside){ .names = mine,
			                                                                     .count = count };
	} else {
		set_intents(op, count, INTENT_DELETE);
		for (size_t i = 0; i < count; i++)
			op->intents[i].delete.name = mine[i];
	}
	set_names(op, &op->remove, &op->remove_count, is_kept ? 0 : count);
	for (size_t i = 0; i < op->remove_count; i++)
		op->remove[i].name = mine[i];
}

/* OP has room for it. Only a shared folder can have aliases. */
static void add_rename(struct mailbox_op *op, const struct rename_pair *pair)
{
	size_t offset;

	if (names_owner_level(pair->from, &offset).n == 0 && !names_is_deleted(pair->from, NULL, NULL))
		op->rename[op->rename_count++] = (struct op_name){ copy(op, pair->from), copy(op, pair->to) };
}

void mailbox_op_rename(struct mailbox_op *op, const struct rename_pair *pairs, const struct bytes *acls, size_t count)
{
	struct rename_pair *mine = arena_array(&op->arena, count, sizeof(*mine));

	set_names(op, &op->reserve, &op->reserve_count, count);
	set_names(op, &op->activate, &op->activate_count, count);
	op->remove = arena_array(&op->arena, count, sizeof(*op->remove));
	op->rename = arena_array(&op->arena, count, sizeof(*op->rename));
	for (size_t i = 0; i < count; i++) {
		mine[i] = (struct rename_pair){ copy(op, pairs[i].from), copy(op, pairs[i].to) };
		op->reserve[i] = op->activate[i] = (struct op_name){ mine[i].to, copy(op, acls[i]) };
		/* The directory does not know those that were deleted. */
		if (!names_is_deleted(mine[i].from, NULL, NULL))
			op->remove[op->remove_count++].name = mine[i].from;
		add_rename(op, &mine[i]);
	}
	(void)place_with(op, pairs[0].from);
	set_intents(op, 1, INTENT_RENAME)->rename = (struct intent_rename){
		.pairs = mine,
		.count = count,
		.old_subscriber = subscriber_of(op, pairs[0].from),
		.new_subscriber = subscriber_of(op, pairs[0].to),
		.adjusts_subscriptions = op_adjusts_subscriptions(op),
	};
}

void mailbox_op_rename_inbox(struct mailbox_op *op, struct bytes from, struct bytes to, struct bytes acl,
                             uint64_t messages)
{
	to = copy(op, to);
	acl = copy(op, acl);
	set_names(op, &op->reserve, &op->reserve_count, 1);
	set_names(op, &op->activate, &op->activate_count, 1);
	op->reserve[0] = op->activate[0] = (struct op_name){ to, acl };
	set_intents(op, 1, INTENT_RENAME_INBOX)->rename_inbox =
		(struct intent_rename_inbox){ copy(op, from), to, acl, place_with(op, from), messages, 0 };
}

void mailbox_op_set_acl(struct mailbox_op *op, struct bytes name, struct bytes old_acl, struct bytes new_acl)
{
	name = copy(op, name);
	new_acl = copy(op, new_acl);
	set_names(op, &op->activate, &op->activate_count, 1);
	op->activate[0] = (struct op_name){ name, new_acl };
	set_intents(op, 1, INTENT_SET_ACL)->set_acl = (struct intent_set_acl){ name, copy(op, old_acl), new_acl };
}

void mailbox_op_repeat(struct mailbox_op *op, struct store_view *v, const struct rename_pair *pairs, size_t count)
{
	struct mailbox m;

	set_intents(op, 1, INTENT_DELETE)->only_repeats = true;
	op->activate = arena_array(&op->arena, count, sizeof(*op->activate));
	op->remove = arena_array(&op->arena, count, sizeof(*op->remove));
	op->rename = arena_array(&op->arena, count, sizeof(*op->rename));
	for (size_t i = 0; i < count; i++) {
		const struct rename_pair *p = &pairs[i];
		const bool has_new_name = p->to.n > 0 && store_view_mailbox(v, p->to, &m, NULL) == STORE_OK;

		if (has_new_name)
			op->activate[op->activate_count++] = (struct op_name){ copy(op, p->to), copy(op, m.acl) };
		if (p->from.n == 0 || store_view_mailbox(v, p->from, &m, NULL) != STORE_NO_MAILBOX ||
		    names_is_deleted(p->from, NULL, NULL))
			continue;
		op->remove[op->remove_count++].name = copy(op, p->from);
		if (has_new_name)
			add_rename(op, p);
	}
}

/* Somebody else has made it meanwhile: what the directory says of it is his. */
static bool is_made(struct mailbox_op *op, struct bytes name)
{
	struct store_view *v = store_set_view(op->server->stores, NULL);
	struct mailbox m;
	bool is = v != NULL && store_view_mailbox(v, name, &m, NULL) == STORE_OK;

	store_view_close(&v);
	return is;
}

/* The member's comparison with the directory leaves the names alone that are being changed. */
static void mark_names(struct mailbox_op *op, void (*mark)(struct mail_server *s, struct bytes name))
{
	for (size_t i = 0; i < op->activate_count; i++)
		mark(op->server, op->activate[i].name);
	for (size_t i = 0; i < op->remove_count; i++)
		mark(op->server, op->remove[i].name);
}

static void finish(struct mailbox_op *op)
{
	if (op->pass.request != NULL)
		op->server->driver->leave_gate(op->server, &op->pass);
	mark_names(op, op->server->driver->name_end);
	if (op->needs_comparison) /* a comparison that ran meanwhile skipped these names */
		op->server->driver->compare_list(op->server);
	if (!op->is_late)
		op->ended(op, op->arg);
	arena_fini(&op->arena);
	free(op);
}

/* What was committed cannot be told the directory, as this member is not the master on record. The next one does so
 * when the command is sent again. */
static void leave_to_next_master(struct mailbox_op *op)
{
	op->result = STORE_NOT_MASTER;
	op->is_deposed = true;
	op->phase = OP_END;
	op->at = 0;
	advance_op(op);
}

/* The directory also answers NO when it cannot write, which says nothing about the name. */
static void note_directory_failure(struct mailbox_op *op)
{
	const struct bytes text = bytes_of(op->directory.text);
	const bool has_answered = op->directory.outcome != MUPDATE_OUTCOME_LOST;

	op->is_refused = has_answered && (op->directory.is_not_master || mupdate_refuses_name(text));
	op->is_unreachable = !op->is_refused;
	op->is_unstored = op->is_unreachable && has_answered;
}

static bool is_answer_uncertain(const struct mailbox_op *op)
{
	return op->directory.outcome == MUPDATE_OUTCOME_LOST ||
	       released_text_is(bytes_of(op->directory.text), RELEASED_DIRECTORY_CANNOT_WRITE);
}

static void note_untold_change(struct mailbox_op *op)
{
	log_event(LOG_WARNING, "imap.directory.untold", LOG_BYTES("mbox", op->directory.name),
	          LOG_STR("text", op->directory.text));
	op->needs_comparison |= is_answer_uncertain(op);
}

static bool is_repetition(const struct mailbox_op *op)
{
	return op->intents[0].only_repeats;
}

/* A CREATE is undone only if the directory refuses its first attempt, and the mailbox has no mail. After an uncertain
 * answer or an earlier attempt, the directory may have published it. */
static void note_failed_activation(struct mailbox_op *op)
{
	note_untold_change(op);
	if (!op->must_activate || (is_answer_uncertain(op) && op->may_precede_record))
		return;
	op->result = STORE_CONFLICT;
	note_directory_failure(op);
	op->phase = is_answer_uncertain(op) || is_repetition(op) ? OP_END : OP_UNDO_COMMIT;
	op->at = 0;
}

/* Nothing is committed. The first RESERVED names may have been reserved. */
static void undo_reservations(struct mailbox_op *op, size_t reserved)
{
	const struct bytes text = bytes_of(op->directory.text);

	op->result = STORE_CONFLICT;
	op->is_deposed = op->directory.is_not_master;
	op->strands_alias = bytes_starts(text, BYTES_LIT(FOLDER_RENAME_STRANDS));
	if (bytes_starts(text, BYTES_LIT(IN_USE)))
		op->in_use = arena_printf(&op->arena, "%s", op->directory.text + sizeof(IN_USE) - 1);
	op->reserved = reserved;
	op->phase = OP_UNDO;
	op->at = 0;
}

static void directory_answered(void *arg)
{
	struct mailbox_op *op = arg;
	enum mupdate_outcome outcome = op->directory.outcome;

	timer_free(&op->timer);
	if (op->directory.is_not_master && op->operation.number != 0 &&
	    (op->phase == OP_ACTIVATE || op->phase == OP_RENAME_DONE || op->phase == OP_REMOVE)) {
		leave_to_next_master(op);
		return;
	}
	switch (op->phase) {
	case OP_RESERVE:
		if (outcome != MUPDATE_OUTCOME_OK) {
			note_directory_failure(op);
			undo_reservations(op, op->at + (size_t)op->is_unreachable);
			break;
		}
		mupdate_read_slot(bytes_of(op->directory.text), &op->slot, &op->slot_count);
		op->reserved = ++op->at;
		break;
	case OP_RENAME_BEGIN:
		op->at++;
		if (outcome != MUPDATE_OUTCOME_OK) {
			note_directory_failure(op);
			undo_reservations(op, op->reserve_count);
		}
		break;
	case OP_ACTIVATE:
		op->at++;
		if (outcome != MUPDATE_OUTCOME_OK)
			note_failed_activation(op);
		break;
	case OP_REMOVE:
		if (outcome != MUPDATE_OUTCOME_OK)
			note_untold_change(op);
		op->at++;
		break;
	case OP_RENAME_DONE: /* open_renames.c repeats it after a failure */
	case OP_UNDO:
		op->at++;
		break;
	default:
		abort(); /* a directory's answer out of place */
	}
	advance_op(op);
}

static void committed(void *arg)
{
	struct mailbox_op *op = arg;
	enum store_result result = op->request.answer.result;

	if (op->phase == OP_UNDO_COMMIT && (result == STORE_OK || result == STORE_NO_MAILBOX)) {
		op->phase = OP_UNDO;
		op->at = 0;
	} else if (op->phase == OP_UNDO_COMMIT && result == STORE_CONFLICT) {
		op->needs_comparison = true; /* it has mail, and stays */
		op->phase = OP_END;
	} else if (op->phase == OP_UNDO_COMMIT) {
		/* It is there, and stays: the directory refused it because this member is no master any more. */
		op->is_refused = op->is_unreachable = false;
		op->result = STORE_NOT_MASTER;
		op->had_no_effect = false;
		op->phase = OP_END;
		op->at = 0;
	} else if (result == STORE_OK || (result == STORE_NO_MAILBOX && op->at > 0) ||
	           (result == STORE_EXISTS && op->takes_existing)) {
		op->at++; /* a child that somebody else has deleted meanwhile is as gone as it should be */
	} else if (result == STORE_LIMIT && op->request.intent->op == INTENT_SUBSCRIBE) {
		op->at++; /* the new mailbox exists, and stays unsubscribed */
	} else {
		op->result = result;
		op->had_no_effect = op->request.had_no_effect;
		/* Where the outcome is not known the directory is left to the next master's comparison. */
		op->phase = mail_outcome_is_unknown(result, op->had_no_effect) ? OP_END : OP_UNDO;
		op->at = 0;
	}
	advance_op(op);
}

/* The operation continues without its caller, so that the directory and the journal agree in the end. */
static void report_lateness(void *arg)
{
	struct mailbox_op *op = arg;
	struct mailbox_op report;

	op->is_late = true;
	report = *op;
	report.result = STORE_CONFLICT;
	report.is_unreachable = true;
	report.is_refused = report.is_deposed = false;
	op->ended(&report, op->arg);
}

static void call(struct mailbox_op *op, enum member_directory_verb verb, const struct op_name *name)
{
	op->directory = (struct member_directory_request){
		.verb = verb,
		.name = name->name,
		.acl = name->acl,
		.partition = op->partition == PARTITION_NONE ? 0 : op->partition,
		.done = directory_answered,
		.arg = op,
	};
	if (op->is_for_client && !op->is_late) {
		op->timer = timer_new(op->shard->loop, report_lateness, op);
		timer_start(op->timer, DIRECTORY_PATIENCE_MS, 0);
	}
	op->server->driver->call_directory(op->server, &op->directory);
}

static void commit(struct mailbox_op *op, struct intent *in)
{
	in->origin = op->origin;
	in->slot = op->slot;
	in->slot_count = op->slot_count;
	op->request = (struct member_request){ .intent = in, .arena = &op->arena, .done = committed, .arg = op };
	op->server->driver->submit(op->server, &op->request);
}

static void advance_op(struct mailbox_op *op)
{
	for (;;) {
		switch (op->phase) {
		case OP_RESERVE:
			if (op->at < op->reserve_count) {
				call(op, MEMBER_RESERVE, &op->reserve[op->at]);
				return;
			}
			op->phase = OP_RENAME_BEGIN;
			break;
		case OP_RENAME_BEGIN:
			if (op->at < op->rename_count && !is_repetition(op) && !op->is_late) {
				call(op, MEMBER_RENAME_BEGIN, &op->rename[op->at]);
				return;
			}
			op->phase = op->is_late ? OP_UNDO : OP_COMMIT;
			break;
		case OP_COMMIT:
			if (op->at < op->intent_count) {
				commit(op, &op->intents[op->at]);
				return;
			}
			op->phase = OP_ACTIVATE;
			break;
		case OP_ACTIVATE:
			if (op->at < op->activate_count) {
				call(op, MEMBER_ACTIVATE, &op->activate[op->at]);
				return;
			}
			op->phase = OP_RENAME_DONE;
			break;
		case OP_RENAME_DONE:
			if (op->at < op->rename_count) {
				call(op, MEMBER_RENAME_DONE, &op->rename[op->at]);
				return;
			}
			op->phase = OP_REMOVE;
			break;
		case OP_REMOVE:
			if (op->at < op->remove_count) {
				call(op, MEMBER_DELETE, &op->remove[op->at]);
				return;
			}
			op->phase = OP_END;
			break;
		case OP_UNDO_COMMIT: {
			struct intent *in = arena_zalloc(&op->arena, sizeof(*in));

			in->op = INTENT_DELETE;
			in->delete = (struct intent_delete){ .name = op->activate[0].name, .must_be_unused = true };
			/* The next step of the command: when it is sent again it is done again (mailbox_create.c). */
			in->operation = op->operation;
			in->operation.step++;
			commit(op, in);
			return;
		}
		case OP_UNDO:
			while (op->at < op->reserved && is_made(op, op->reserve[op->at].name))
				op->at++;
			if (op->at < op->reserved) {
				call(op, MEMBER_DELETE, &op->reserve[op->at]);
				return;
			}
			op->phase = OP_END;
			break;
		case OP_END:
			finish(op);
			return;
		}
		op->at = 0;
	}
}

static void refused_at_gate(void *arg)
{
	leave_to_next_master(arg);
}

/* A name that is reserved or activated while its tree changes servers would be refused by the directory. */
static void enter_gate(void *arg)
{
	struct mailbox_op *op = arg;
	enum move_gate_state state;

	timer_free(&op->timer);
	op->pass =
		(struct move_gate_pass){ .intents = op->intents, .count = op->intent_count, .request = &op->request };
	state = op->server->driver->enter_gate(op->server, &op->pass);
	if (state == MOVE_GATE_OPEN) {
		advance_op(op);
		return;
	}
	op->pass.request = NULL;
	if (state == MOVE_GATE_MOVED || op->shard->is_ending || !op->server->driver->may_serve(op->server)) {
		op->had_no_effect = true;
		loop_post(op->shard->loop, refused_at_gate, op);
		return;
	}
	op->timer = timer_new(op->shard->loop, enter_gate, op);
	timer_start(op->timer, GATE_RETRY_MS, 0);
}

void mailbox_op_start(struct mailbox_op *op)
{
	mark_names(op, op->server->driver->name_begin);
	enter_gate(op);
}

bool mailbox_op_succeeded(const struct mailbox_op *op, struct mail_error *e)
{
	if (op->result == STORE_OK)
		return true;
	if (op->is_deposed)
		return mail_store_succeeded(STORE_NOT_MASTER, e);
	if (op->strands_alias)
		return mail_fail(e, MAIL_CANNOT,
		                 "a folder that receives an alias's mail must remain a shared folder of its domain");
	if (op->is_refused && op->in_use != NULL)
		return mail_fail(e, MAIL_IN_USE, "%s", op->in_use);
	if (op->is_refused)
		return mail_fail(e, MAIL_EXISTS, "the directory has a mailbox of that name");
	if (op->is_late)
		return mail_unavailable(e, CAUSE_DIRECTORY, DIRECTORY_LATE_TEXT);
	if (op->is_unreachable && op->is_unstored)
		return mail_unavailable(e, CAUSE_DIRECTORY,
		                        "the directory cannot store the change now, try again later");
	if (op->is_unreachable)
		return mail_unavailable(e, CAUSE_DIRECTORY, MAILBOX_OP_UNREACHABLE);
	if (op->result == STORE_CONFLICT && op->must_activate && !is_repetition(op))
		return mail_fail(e, MAIL_BAD_SPECIAL_USE, "another mailbox has that special use");
	return mail_request_succeeded(&(struct member_request){ .answer = { .result = op->result,
	                                                                    .limit = op->request.answer.limit },
	                                                        .had_no_effect = op->had_no_effect },
	                              e);
}

/* sieve_actions.c - the list of actions with its limits and conflicts, and the commands that send no mail. */
#include "arena_grow.h"
#include "sieve_run_private.h"
#include "utf8.h"

#define LOG_LINES_MAX 32
#define LOG_TEXT_MAX 1000
#define MAILBOX_TEXT_MAX 4096

static bool is_same_action(const struct sieve_action *a, const struct sieve_action *b)
{
	if (a->kind != b->kind || a->kind == SIEVE_REJECT)
		return false;
	if (a->kind == SIEVE_REDIRECT)
		return bytes_equal_nocase(a->recipients[0], b->recipients[0]);
	return bytes_equal(a->text, b->text) && bytes_equal(a->mailbox.name, b->mailbox.name) &&
	       bytes_equal(a->mailbox.id, b->mailbox.id) &&
	       bytes_equal_nocase(a->mailbox.special_use, b->mailbox.special_use);
}

/* RFC 5429 section 2.4. Copies that an earlier script has made are not this script's mistake. */
static bool is_reject_in_conflict(const struct sieve_state *r)
{
	size_t disposals = 0;

	for (size_t i = r->earlier_actions; i < r->action_count; i++) {
		const struct sieve_action *a = &r->actions[i];
		const bool is_fcc = a->kind == SIEVE_FILE && a->text.n > 0;

		disposals += a->kind != SIEVE_LOG && a->kind != SIEVE_NOTIFY && !is_fcc;
	}
	return disposals > 1 || r->has_vacation || r->count_of[SIEVE_REPLY] > 0;
}

static bool check_actions(struct sieve_state *r)
{
	const struct sieve_options *o = r->in->options;
	size_t of[SIEVE_LOG + 1];

	for (size_t kind = 0; kind <= SIEVE_LOG; kind++)
		of[kind] = r->count_of[kind] - r->earlier_count_of[kind];
	if (of[SIEVE_REJECT] > 0 && is_reject_in_conflict(r))
		return sieve_fail(r, FAULT_CLIENT,
		                  "reject does not go with keep, fileinto, redirect, vacation or another reject");
	if (of[SIEVE_REDIRECT] > o->max_redirects)
		return sieve_fail(r, FAULT_LIMIT, "more than %zu redirects (limit: sieve_max_redirects)",
		                  o->max_redirects);
	if (of[SIEVE_NOTIFY] > o->max_notifications)
		return sieve_fail(r, FAULT_LIMIT, "more than %zu notifications (limit: sieve_max_notifications)",
		                  o->max_notifications);
	if (r->action_count - r->earlier_actions - of[SIEVE_LOG] - of[SIEVE_KEEP] > o->max_actions)
		return sieve_fail(r, FAULT_LIMIT, "more than %zu actions (limit: sieve_max_actions)", o->max_actions);
	return true;
}

bool sieve_act(struct sieve_state *r, struct sieve_action action)
{
	if (!sieve_spend(r, r->action_count * (2 + action.mailbox.name.n / 64)))
		return false;
	/* The implicit keep, which follows all scripts, does not remove the flags of an explicit action. */
	if (r->frame != NULL || action.flags.n > 0)
		action.flags_order = ++r->flags_order;
	for (size_t i = 0; i < r->action_count; i++) {
		if (is_same_action(&r->actions[i], &action)) {
			r->actions[i].flags = action.flags; /* the last ones win: RFC 5232 section 3 */
			r->actions[i].flags_order = action.flags_order;
			r->actions[i].creates |= action.creates;
			return true;
		}
	}
	action.line = r->line;
	action.script = r->script;
	r->actions = arena_grow(r->arena, r->actions, r->action_count, &r->action_cap, sizeof(action));
	r->actions[r->action_count++] = action;
	r->count_of[action.kind]++;
	return check_actions(r);
}

static struct bytes edited_header(struct sieve_state *r)
{
	struct buffer b = { 0 };

	if (r->is_edited)
		sieve_header_write(r, &b, NULL);
	return sieve_settle(r, &b);
}

bool sieve_keep(struct sieve_state *r, struct bytes flags)
{
	struct bytes header = edited_header(r);

	r->is_keep_cancelled = true;
	return sieve_act(r, (struct sieve_action){ .kind = SIEVE_KEEP, .header = header, .flags = flags });
}

/* Complete ACTION with the mailbox NAME and with N's tags. */
static bool file_into(struct sieve_state *r, const struct sieve_node *n, struct bytes name, struct sieve_action action)
{
	struct bytes id = sieve_tag_string(r, n, TAG_MAILBOXID);

	if (name.n == 0 || name.n > MAILBOX_TEXT_MAX || !utf8_is_printable(name))
		return sieve_fail(r, FAULT_CLIENT, "\"%.*s\" is not a valid mailbox name", SIEVE_SHOWN(name));
	action.kind = SIEVE_FILE;
	action.mailbox.name = bytes_equal_nocase_str(name, "INBOX") ? BYTES_LIT("INBOX") : sieve_copy(r, name);
	action.mailbox.special_use = sieve_copy(r, sieve_tag_string(r, n, TAG_SPECIALUSE));
	if (utf8_is_printable(id))
		action.mailbox.id = sieve_copy(r, id);
	action.creates = HAS_TAG(n, CREATE);
	action.flags = sieve_flags_of(r, n, action.flags);
	return sieve_act(r, action);
}

bool sieve_act_with_copy(struct sieve_state *r, const struct sieve_node *n, struct sieve_action action)
{
	if (!sieve_act(r, action))
		return false;
	return !HAS_TAG(n, FCC) ||
	       file_into(r, n, sieve_tag_string(r, n, TAG_FCC), (struct sieve_action){ .text = action.text });
}

static bool run_keep(struct sieve_state *r, const struct sieve_node *n)
{
	return sieve_keep(r, sieve_flags_of(r, n, r->flags));
}

static bool run_discard(struct sieve_state *r, const struct sieve_node *n)
{
	r->has_discard = true;
	return true;
}

static bool run_fileinto(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_action action = { .header = edited_header(r), .flags = r->flags };

	r->is_keep_cancelled |= !HAS_TAG(n, COPY);
	return file_into(r, n, sieve_string(r, n->at[0]), action);
}

static struct sieve_action rejection_of(struct sieve_state *r, const struct sieve_node *n)
{
	struct buffer b = { 0 };

	r->is_keep_cancelled = true;
	sieve_write_clean(&b, sieve_string(r, n->at[0]), "\r\n");
	return (struct sieve_action){ .kind = SIEVE_REJECT, .text = sieve_settle(r, &b) };
}

static bool run_reject(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_action action = rejection_of(r, n);

	sieve_add_notice(r, &action);
	return sieve_act(r, action);
}

static bool run_ereject(struct sieve_state *r, const struct sieve_node *n)
{
	return sieve_act(r, rejection_of(r, n));
}

bool sieve_log(struct sieve_state *r, struct bytes text)
{
	struct buffer b = { 0 };

	if (r->count_of[SIEVE_LOG] == LOG_LINES_MAX)
		return true;
	sieve_write_clean(&b, mime_cut(text, LOG_TEXT_MAX), " ");
	return sieve_act(r, (struct sieve_action){ .kind = SIEVE_LOG, .text = sieve_settle(r, &b) });
}

static bool run_log(struct sieve_state *r, const struct sieve_node *n)
{
	return sieve_log(r, sieve_string(r, n->at[0]));
}

const struct sieve_row sieve_action_rows[] = {
	{ "keep", SHAPE_COMMAND, 0, "", TAG(FLAGS), 0, run_keep },
	{ "discard", SHAPE_COMMAND, 0, "", 0, 0, run_discard },
	{ "fileinto", SHAPE_COMMAND, EXT(FILEINTO), "s", TAGS_FILING | TAG(COPY), 0, run_fileinto },
	{ "reject", SHAPE_COMMAND, EXT(REJECT), "s", 0, 0, run_reject },
	{ "ereject", SHAPE_COMMAND, EXT(EREJECT), "s", 0, 0, run_ereject },
	{ "log", SHAPE_COMMAND, EXT(LOG), "s", 0, 0, run_log },
	{ 0 },
};

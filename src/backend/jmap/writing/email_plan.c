/* email_plan.c - each mailbox that an email leaves is paired with one that it joins, and becomes a move. The remaining
 * ones become copies or removals. */
#include "email_plan.h"

#include <stdlib.h>
#include <string.h>

#include "keyword_limits.h"
#include "view_keywords.h"

/* The copies of the email in one mailbox. */
struct holding {
	const struct ledger_folder *folder;
	const struct ledger_copy *copies; /* by UID */
	size_t count;
};

struct email_planner {
	struct call *call;
	const struct ledger *ledger;
	struct email_plan *plan;
	struct arena *arena;
	struct holding *held, **left; /* all, and those that it leaves */
	const struct ledger_folder **joined;
	size_t held_count, left_count, joined_count;
};

/* ---- keywords ---- */

struct flag_change email_flags_of(json_t *keywords, struct arena *a)
{
	struct bytes *names = arena_array(a, json_object_size(keywords), sizeof(*names));
	struct flag_change f = { .how = INTENT_FLAGS_ADD, .keywords = names };
	const char *keyword;
	json_t *value;

	json_object_foreach (keywords, keyword, value) {
		const uint32_t flag = ledger_flag_of(bytes_of(keyword));

		f.flags |= flag;
		if (flag == 0)
			names[f.keyword_count++] = bytes_of(keyword);
	}
	return f;
}

static bool may_change_flags(struct call *c, const struct ledger_folder *folder, const struct flag_change *f)
{
	const acl_rights_t rights = folder->handle.rights;

	return ((f->flags & ~access_flags(rights)) == 0 && (f->keyword_count == 0 || (rights & ACL_WRITE) != 0)) ||
	       jmap_refuse(c, "forbidden", "you may not set or clear these keywords in mailbox %s", folder->id);
}

static bool mailbox_has_room(struct store_view *v, const struct mailbox *m, const struct flag_change *f, unsigned limit)
{
	const struct keyword_table table = store_view_keywords(v, m);
	size_t missing = 0;

	for (size_t i = 0; i < f->keyword_count; i++)
		missing += keyword_slot(table, f->keywords[i]) == KEYWORD_NO_SLOT;
	return missing == 0 || (missing <= limit && store_view_accepts_keyword(v, m, limit + 1 - (unsigned)missing));
}

static bool check_keyword_room(struct call *c, const struct ledger_folder *folder, const struct flag_change *f)
{
	const unsigned limit = (unsigned)config_number(c->task.user.server->cfg, "imap_max_keywords");
	struct store_view *v;
	struct mailbox m;
	bool fits;

	if (f->keyword_count == 0)
		return true;
	v = call_view(c);
	if (v == NULL)
		return false;
	fits = store_view_mailbox_by_id(v, folder->handle.id, &m, NULL) != STORE_OK ||
	       mailbox_has_room(v, &m, f, limit);
	store_view_close(&v);
	return fits || jmap_refuse(c, "tooManyKeywords",
	                           "mailbox %s would have more than %u different keywords (limit: imap_max_keywords)",
	                           folder->id, limit);
}

/* Add to the object DIFFERING the keywords that SET lacks, or with !IS_WANTED those that it must lose. */
static void add_differing_keywords(struct email_planner *p, uint32_t set, bool is_wanted, json_t *differing)
{
	json_t *members = email_keywords_in(p->ledger, set), *value;
	const char *keyword;

	json_object_foreach (p->plan->goal->keywords.named, keyword, value) {
		if (json_is_true(value) == is_wanted && (json_object_get(members, keyword) != NULL) != is_wanted)
			json_object_set_new(differing, keyword, json_true());
	}
	json_decref(members);
}

/* ---- mailboxes ---- */

static bool has_right_for(struct call *c, enum mailbox_action action, const struct ledger_folder *folder)
{
	return access_grants(action, folder->handle.rights) ||
	       jmap_refuse(c, "forbidden", "you may not %s mailbox %s",
	                   action == MAY_INSERT ? "add emails to" : "remove emails from", folder->id);
}

uint32_t email_find_target(struct call *c, const char *id, json_t *keywords, bool checks_limits)
{
	const struct ledger *l = jmap_ledger(c);
	const uint32_t target = ledger_find_folder(l, bytes_of(id));
	const struct ledger_folder *folder = &l->folders[target];
	struct arena scratch = { 0 };
	const struct flag_change flags = email_flags_of(keywords, &scratch);
	const bool ok = (target != 0 || jmap_refuse_property(c, "mailboxIds", "there is no mailbox %s", id)) &&
	                has_right_for(c, MAY_INSERT, folder) && may_change_flags(c, folder, &flags) &&
	                (!checks_limits || check_keyword_room(c, folder, &flags));

	arena_fini(&scratch);
	return ok ? target : 0;
}

static int compare_by_folder_and_uid(const void *a, const void *b)
{
	const struct ledger_copy *x = a, *y = b;

	if (x->folder != y->folder)
		return x->folder < y->folder ? -1 : 1;
	return x->uid < y->uid ? -1 : x->uid > y->uid;
}

static void list_holdings(struct email_planner *p, uint32_t email)
{
	const struct ledger *l = p->ledger;
	struct ledger_copy *copies;
	size_t count = 0;

	for (uint32_t i = ledger_email(l, email)->copies; i != 0; i = ledger_copy(l, i)->next)
		count++;
	copies = arena_array(p->arena, count, sizeof(*copies));
	p->held = arena_array(p->arena, count, sizeof(*p->held));
	p->left = arena_array(p->arena, count, sizeof(*p->left));
	for (uint32_t i = ledger_email(l, email)->copies, n = 0; i != 0; i = ledger_copy(l, i)->next)
		copies[n++] = *ledger_copy(l, i);
	qsort(copies, count, sizeof(*copies), compare_by_folder_and_uid);
	for (size_t i = 0; i < count; i++) {
		if (i == 0 || copies[i].folder != copies[i - 1].folder) {
			struct holding *h = &p->held[p->held_count++];

			*h = (struct holding){ &l->folders[copies[i].folder], &copies[i], 0 };
			if (!wanted_set_has(&p->plan->goal->mailboxes, h->folder->id, true))
				p->left[p->left_count++] = h;
		}
		p->held[p->held_count - 1].count++;
	}
}

static bool list_targets(struct email_planner *p, uint32_t email)
{
	const struct email_goal *goal = p->plan->goal;
	json_t *keywords = NULL, *is_wanted;
	const char *id;
	bool ok = true;

	p->joined = arena_array(p->arena, json_object_size(goal->mailboxes.named), sizeof(*p->joined));
	json_object_foreach (goal->mailboxes.named, id, is_wanted) {
		uint32_t folder;

		if (!json_is_true(is_wanted))
			continue;
		folder = ledger_find_folder(p->ledger, bytes_of(id));
		if (folder != 0 && ledger_is_in_folder(p->ledger, email, folder))
			continue;
		if (keywords == NULL)
			keywords = wanted_set_apply(&goal->keywords, email_current_keywords(p->ledger, email));
		folder = email_find_target(p->call, id, keywords, p->plan->checks_limits);
		ok = folder != 0;
		if (!ok)
			break;
		p->joined[p->joined_count++] = &p->ledger->folders[folder];
	}
	json_decref(keywords);
	return ok;
}

static bool check_mailbox_count(const struct email_planner *p)
{
	const size_t count = p->held_count - p->left_count + p->joined_count;

	if (count == 0 && !p->plan->goal->may_vanish)
		return jmap_refuse_property(p->call, "mailboxIds", "an email must be in at least one mailbox");
	if (count > JMAP_MAX_MAILBOXES_PER_EMAIL && count > p->held_count && !p->plan->is_undo)
		return jmap_refuse(p->call, "tooManyMailboxes", "an email may be in at most %d mailboxes",
		                   JMAP_MAX_MAILBOXES_PER_EMAIL);
	return true;
}

/* ---- changes ---- */

static bool is_phase_skipped(const struct email_planner *p, enum email_phase phase)
{
	return (p->plan->skipped & 1u << phase) != 0;
}

static void plan_change(struct email_planner *p, const struct holding *h, struct email_change change)
{
	struct email_plan *plan = p->plan;
	const size_t count = change.phase == PHASE_COPY ? 1 : h->count;
	struct uid_range *uids;
	size_t ranges = 0;

	if (is_phase_skipped(p, change.phase))
		return;
	plan->count_in[change.phase]++;
	if (plan->count++ > 0)
		return;
	uids = arena_array(p->arena, count, sizeof(*uids));
	for (size_t i = 0; i < count; i++) {
		if (ranges == 0 || uids[ranges - 1].last + 1 != h->copies[i].uid)
			uids[ranges++].first = h->copies[i].uid;
		uids[ranges - 1].last = h->copies[i].uid;
	}
	change.messages = (struct message_set){
		.mailbox = h->folder->handle, .uids = uids, .uid_count = ranges, .max_count = count
	};
	if (plan->is_undo)
		change.messages.mailbox.rights |= ACL_DELETE | ACL_EXPUNGE;
	plan->first = change;
}

static void release_keywords(void *keywords)
{
	json_decref(keywords);
}

static struct flag_change flags_to_change(struct email_planner *p, const struct holding *h, bool sets)
{
	json_t *differing = json_object();
	struct flag_change f;

	arena_on_free(p->arena, release_keywords, differing);
	for (size_t i = 0; i < h->count; i++) {
		if (i == 0 || h->copies[i].keywords != h->copies[i - 1].keywords)
			add_differing_keywords(p, h->copies[i].keywords, sets, differing);
	}
	f = email_flags_of(differing, p->arena);
	f.how = sets ? INTENT_FLAGS_ADD : INTENT_FLAGS_TAKE;
	return f;
}

static bool has_same_keywords(const struct holding *a, const struct holding *b)
{
	return a->count == 1 && b->count == 1 && a->copies->keywords == b->copies->keywords;
}

static bool plan_keywords(struct email_planner *p, enum email_phase phase)
{
	const bool sets = phase == PHASE_SET_KEYWORDS;
	struct flag_change f = { .flags = 0 };

	if (is_phase_skipped(p, phase) || json_object_size(p->plan->goal->keywords.named) == 0)
		return true;
	for (const struct holding *h = p->held; h < p->held + p->held_count; h++) {
		if (h == p->held || !has_same_keywords(h, h - 1))
			f = flags_to_change(p, h, sets);
		if (f.flags == 0 && f.keyword_count == 0)
			continue;
		if (!may_change_flags(p->call, h->folder, &f) ||
		    (sets && p->plan->checks_limits && !check_keyword_room(p->call, h->folder, &f)))
			return false;
		plan_change(p, h, (struct email_change){ .phase = phase, .flags = f });
	}
	return true;
}

static struct email_change change_into(const struct ledger_folder *target, enum email_phase phase)
{
	return (struct email_change){ .phase = phase, .target = bytes_of(target->name), .target_id = target->id };
}

/* The mailboxes of p->joined from the index TARGET on are reached by moves. */
static bool plan_departures(struct email_planner *p, size_t target)
{
	for (size_t i = 0; i < p->left_count; i++, target++) {
		struct email_change change = { .phase = PHASE_EXPUNGE };

		if (target < p->joined_count)
			change = change_into(p->joined[target], PHASE_MOVE);
		if (!p->plan->is_undo && !has_right_for(p->call, MAY_TAKE, p->left[i]->folder))
			return false;
		plan_change(p, p->left[i], change);
	}
	return true;
}

bool email_plan_make(struct call *c, uint32_t email, struct email_plan *plan, struct arena *a)
{
	struct email_planner p = { .call = c, .ledger = jmap_ledger(c), .plan = plan, .arena = a };
	size_t copied = 0;

	list_holdings(&p, email);
	if (!list_targets(&p, email) || !check_mailbox_count(&p))
		return false;
	for (; copied + p.left_count < p.joined_count; copied++)
		plan_change(&p, &p.held[0], change_into(p.joined[copied], PHASE_COPY));
	return plan_keywords(&p, PHASE_SET_KEYWORDS) && plan_keywords(&p, PHASE_CLEAR_KEYWORDS) &&
	       plan_departures(&p, copied);
}

void email_change_start(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct email_change *change = s->arg;
	const struct mail_copy copy = { .source = change->messages,
		                        .target = change->target,
		                        .is_move = change->phase == PHASE_MOVE };

	if (change->phase == PHASE_COPY || change->phase == PHASE_MOVE)
		mail_copy(u, &copy, done);
	else if (change->phase == PHASE_EXPUNGE)
		mail_expunge(u, &change->messages, false, done);
	else
		mail_store(u, &change->messages, &change->flags, done);
}

bool email_refuse_with(struct call *c, const struct mail_error *e)
{
	/* The store has several limits on keywords, and most have no key. */
	if (e->code == MAIL_LIMIT && is_keyword_limit_reason(e->limit.reason))
		return jmap_refuse(c, "tooManyKeywords", "%s", e->why.what);
	if (e->code == MAIL_NO_TARGET)
		return jmap_refuse_property(c, "mailboxIds", "a mailbox was deleted or renamed during the call");
	return jmap_refuse_with(c, e);
}

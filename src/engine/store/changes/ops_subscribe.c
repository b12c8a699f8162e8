/* ops_subscribe.c - the intents that change subscriptions, and the subscriptions that change with a mailbox. */
#include "ops_subscribe.h"

#include <inttypes.h>

#include "follow_plan.h"
#include "index.h"
#include "index_attribute.h"
#include "intent_row.h"
#include "names.h"
#include "ops_limit.h"
#include "ops_mailbox.h"
#include "store_records.h"

#define SUBSCRIPTION_ENTRY_OVERHEAD 128
/* An attribute of FOLLOW_USER: the REMAINS_DELETION_MARK that the mailbox had when it was last undeleted. */
#define FOLLOW_SEEN_DELETION "deletion"

uint64_t subscription_cost(struct bytes user, struct bytes name)
{
	return SUBSCRIPTION_ENTRY_OVERHEAD + user.n + name.n;
}

static enum store_result set_subscription(struct store_turn *turn, struct bytes user, struct bytes name, bool is_on)
{
	struct entry e = {
		.type = ENTRY_SUBSCRIBE, .subscribe.user = user, .subscribe.name = name, .subscribe.is_on = is_on
	};
	enum store_result result;
	enum kv_result r;

	if (!can_be_stored_name(user) || !can_be_stored_name(name) || !index_subscription_fits(user, name))
		return STORE_BAD;
	r = index_subscription(turn->txn, user, name);
	if (r == KV_FAILED)
		return STORE_FAILED;
	if ((r == KV_OK) == is_on)
		return STORE_OK;
	result = limit_check(turn, USAGE_SUBSCRIPTIONS, index_usage_user(user), is_on ? 1 : 0);
	return result == STORE_OK ? turn_entry(turn, &e) : result;
}

/* False: the store has failed. */
static bool try_subscription(struct store_turn *turn, struct bytes user, struct bytes name, bool is_on)
{
	const struct intent *operation = turn->operation;
	const struct limit_hit hit = turn->limit_hit;
	enum store_result result;

	turn->operation = NULL;
	result = set_subscription(turn, user, name, is_on);
	turn->operation = operation;
	turn->limit_hit = hit;
	return result != STORE_FAILED;
}

/* Returns a copy in A. It is empty if the attribute is missing. */
static struct bytes own_record_of(struct store_turn *turn, mailbox_id_t mailbox, const char *user, const char *name,
                                  struct arena *a)
{
	const struct attribute of = { .user = bytes_of(user), .name = bytes_of(name) };
	struct bytes value;

	return index_attribute(turn->txn, mailbox, &of, &value) == KV_OK ? arena_copy(a, value) : BYTES_NONE;
}

/* An empty VALUE removes the attribute. */
static enum store_result set_follow_record(struct store_turn *turn, struct bytes mailbox, const char *name,
                                           struct bytes value, struct arena *a)
{
	const struct attribute_change change = {
		.user = BYTES_LIT(FOLLOW_USER), .name = bytes_of(name), .value = value, .is_set = value.n > 0
	};
	struct intent in = { .op = INTENT_ATTRIBUTE,
		             .attribute = { .name = mailbox, .changes = { .at = &change, .count = 1 } } };
	const struct intent *operation = turn->operation;
	struct intent_answer ignored = { 0 };
	enum store_result result;

	turn->operation = NULL;
	result = intent_run(turn, &in, a, &ignored);
	turn->operation = operation;
	return result;
}

/* ---- with a mailbox ---- */

/* Whether this partition has the subscriptions of OWNER, who owns the mailbox NAME. */
static bool has_subscriptions_of(struct store_turn *turn, struct bytes owner, struct bytes name)
{
	struct mailbox inbox;

	if (owner.n == 0 || names_is_user_root(name))
		return false;
	return find_mailbox(turn, names_top(name), &inbox) == STORE_OK;
}

enum store_result subscriptions_prepare_create(struct store_turn *turn, const struct intent_create *in)
{
	if (!mailbox_is_mail(in->acl) || !has_subscriptions_of(turn, in->subscriber, in->name))
		return STORE_OK;
	return try_subscription(turn, in->subscriber, in->name, true) ? STORE_OK : STORE_FAILED;
}

/* Give the undeleted MAILBOX, which is still called NAME, a new identity for its readers. *WITH_USER_R is set if it was
 * deleted together with its owner. False: the store has failed. */
static bool note_undeletion(struct store_turn *turn, mailbox_id_t mailbox, struct bytes name, struct arena *a,
                            bool *with_user_r)
{
	const struct bytes mark = own_record_of(turn, mailbox, REMAINS_USER, REMAINS_DELETION_MARK, a);
	const struct bytes former_mark = own_record_of(turn, mailbox, FOLLOW_USER, FOLLOW_SEEN_DELETION, a);
	const char *unique = arena_printf(a, "%" PRIu64 ".%" PRIu64, (uint64_t)turn->epoch, (uint64_t)turn->first);

	*with_user_r = !bytes_equal(mark, former_mark);
	if (set_follow_record(turn, name, FOLLOW_SEEN_DELETION, mark, a) == STORE_FAILED)
		return false;
	return set_follow_record(turn, name, FOLLOW_UNDELETED, bytes_of(unique), a) != STORE_FAILED;
}

/* False: the store has failed. */
static bool prepare_renamed_mailbox(struct store_turn *turn, const struct intent_rename *in,
                                    const struct rename_pair *pair, struct arena *a)
{
	bool is_on = true, with_user = false;
	struct bytes former_name;
	struct mailbox m;

	if (find_mailbox(turn, pair->from, &m) != STORE_OK || !mailbox_is_mail(m.acl))
		return true;
	if (names_is_deleted(pair->from, &former_name, NULL)) {
		if (!note_undeletion(turn, m.id, pair->from, a, &with_user))
			return false;
		/* An undeleted user gets their former subscriptions back. */
		if (with_user && bytes_equal(former_name, pair->to))
			return true;
	} else if (in->new_subscriber.n > 0 && bytes_equal(in->old_subscriber, in->new_subscriber)) {
		is_on = index_subscription(turn->txn, in->old_subscriber, pair->from) == KV_OK;
	}
	if (!has_subscriptions_of(turn, in->new_subscriber, pair->to))
		return true;
	return try_subscription(turn, in->new_subscriber, pair->to, is_on);
}

enum store_result subscriptions_prepare_rename(struct store_turn *turn, const struct intent_rename *in, struct arena *a)
{
	for (size_t i = 0; in->adjusts_subscriptions && i < in->count; i++) {
		if (!prepare_renamed_mailbox(turn, in, &in->pairs[i], a))
			return STORE_FAILED;
	}
	return STORE_OK;
}

enum store_result subscriptions_finish_rename(struct store_turn *turn, const struct intent_rename *in)
{
	for (const struct rename_pair *pair = in->pairs; pair < in->pairs + in->count; pair++) {
		if (!has_subscriptions_of(turn, in->old_subscriber, pair->from))
			continue;
		if (!try_subscription(turn, in->old_subscriber, pair->from, false))
			return STORE_FAILED;
	}
	return STORE_OK;
}

/* ---- intents ---- */

static enum store_result run_subscribe(struct store_turn *turn, struct intent *in, struct arena *a,
                                       struct intent_answer *out)
{
	return set_subscription(turn, in->subscribe.user, in->subscribe.name, in->op == INTENT_SUBSCRIBE);
}

static void subjects_of_subscribe(struct intent *in, const struct subject_sink *to)
{
	subject_name(to, SUBJECT_USER, in->subscribe.user);
}

/* A crash may keep only the first entries. In this order they can show a folder too many, but never hide one. */
static enum store_result run_follow(struct store_turn *turn, struct intent *intent, struct arena *a,
                                    struct intent_answer *out)
{
	const struct intent_follow *in = &intent->follow;
	const struct follow_plan *plan = in->plan;
	struct mailbox inbox;
	enum store_result result = find_mailbox(turn, in->inbox, &inbox);

	if (result != STORE_OK)
		return result;
	if (!bytes_equal(own_record_of(turn, inbox.id, FOLLOW_USER, FOLLOW_FOLDERS, a), in->old_records))
		return STORE_CONFLICT;
	for (size_t i = 0; i < plan->added_count; i++) {
		result = set_subscription(turn, in->user, plan->added[i], true);
		if (result == STORE_FAILED || result == STORE_NO_SPACE)
			return result;
	}
	result = set_follow_record(turn, in->inbox, FOLLOW_FOLDERS, plan->records, a);
	for (size_t i = 0; result == STORE_OK && i < plan->removed_count; i++)
		result = set_subscription(turn, in->user, plan->removed[i], false);
	return result;
}

static uint64_t cost_of_follow(const struct intent *in)
{
	const struct follow_plan *plan = in->follow.plan;
	uint64_t cost = plan->records.n;

	for (size_t i = 0; i < plan->added_count; i++)
		cost += subscription_cost(in->follow.user, plan->added[i]);
	for (size_t i = 0; i < plan->removed_count; i++)
		cost += subscription_cost(in->follow.user, plan->removed[i]);
	return cost;
}

static void subjects_of_follow(struct intent *in, const struct subject_sink *to)
{
	subject_name(to, SUBJECT_NAME, in->follow.inbox);
	subject_name(to, SUBJECT_USER, in->follow.user);
}

const struct intent_row intent_subscribe = { INTENT_CHANGES,        NULL, run_subscribe, ROUTE_BY_SUBJECTS,
	                                     subjects_of_subscribe, NULL, NULL };
const struct intent_row intent_unsubscribe = { INTENT_CHANGES,        NULL, run_subscribe, ROUTE_BY_SUBJECTS,
	                                       subjects_of_subscribe, NULL, NULL };
const struct intent_row intent_follow = { INTENT_CHANGES,     cost_of_follow, run_follow, ROUTE_BY_SUBJECTS,
	                                  subjects_of_follow, NULL,           NULL };

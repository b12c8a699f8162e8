/* site_rules.c - stores the users' forwarding and out-of-office replies for `roost import-site`. They are also stored
 * for a user without a mailbox, and take effect with it. */
#include "site_rules.h"

#include "account_history.h"
#include "alias_edit.h"
#include "clock.h"
#include "import_leaver.h"
#include "rules_support.h"

struct site_rule {
	const struct site_user *user;
	struct forwarding forwarding;
	struct vacation vacation;
};

static struct site_item *new_rule_item(struct site_import *run, const struct site_kind *kind, struct site_origin origin,
                                       const struct site_user *user)
{
	struct site_item *item = site_item_new(run, kind, origin, user->id);
	struct site_rule *rule = arena_zalloc(run->arena, sizeof(*rule));

	rule->user = user;
	item->label = user->name;
	item->value = rule;
	return item;
}

/* COUNT is the number of addresses, or 0 for a reply. Each server is asked once for each COUNT. */
static bool check_rule_support(const struct site_item *item, size_t count, struct fault *why)
{
	struct site_import *run = item->run;
	const struct site_user *user = ((const struct site_rule *)item->value)->user;
	const struct bytes question = bytes_of(arena_printf(run->arena, "%s %zu", user->server, count));
	struct rules_support *s = map_get(run->rule_support, question);

	if (user->server[0] == '\0')
		return true;
	if (s == NULL) {
		s = arena_alloc(run->arena, sizeof(*s));
		*s = count > 0 ? rules_support_forwarding(run->config, user->name, user->server, count)
		               : rules_support_vacation(run->config, user->name, user->server);
		(void)map_put(run->rule_support, question, s);
	}
	*why = s->problem;
	return s->problem_code == NULL;
}

/* Forwarding. */

static void add_forwarding_text(struct buffer *to, const struct forwarding *f)
{
	for (size_t i = 0; i < f->count; i++)
		buffer_addf(to, "%s\n", f->addresses[i]);
	if (f->count > 0 && f->keeps_copy)
		buffer_add_str(to, "copy");
}

static void describe_site_forwarding(const struct site_item *item, struct registry_txn *t, struct buffer *to)
{
	const struct forwarding f = forwarding_from_record(registry_get(t, RULES_RECORDS, bytes_of(item->name)));

	add_forwarding_text(to, &f);
}

static bool check_site_forwarding(const struct site_item *item, struct fault *why)
{
	return check_rule_support(item, ((const struct site_rule *)item->value)->forwarding.count, why);
}

/* The old site's rules would send this user's mail to the addresses of the name's former user. */
static bool succeeds_leaver(const struct config *config, struct registry_txn *t, const struct account *user)
{
	struct buffer inbox = { 0 };
	struct import_leaver leaver;

	history_inbox(config, user, &inbox);
	leaver = import_leaver_find(t, buffer_bytes(&inbox), user, LEAVER_TRACED);
	buffer_fini(&inbox);
	return leaver.verdict == LEAVER_SUCCEEDED;
}

/* NULL with WHY. */
static json_t *edit_site_rules(const struct site_item *item, struct registry_txn *t, struct fault *why)
{
	struct account user;

	if (item->wanted.n == 0)
		return registry_edit(t, RULES_RECORDS, bytes_of(item->name));
	if (!account_by_id(t, bytes_of(item->name), &user) || user.state == ACCOUNT_DELETED) {
		(void)fault_set(why, FAULT_CLIENT, "the user was deleted meanwhile");
		return NULL;
	}
	if (succeeds_leaver(item->run->config, t, &user)) {
		(void)fault_set(why, FAULT_CLIENT,
		                "the imported user was deleted in Roost, and another account has the name: remove the "
		                "entry, or first import that account with --accept-user");
		return NULL;
	}
	return registry_edit(t, RULES_RECORDS, bytes_of(item->name));
}

static bool store_site_forwarding(const struct site_item *item, struct registry_txn *t, struct fault *why)
{
	const struct site_rule *rule = item->value;
	json_t *record = edit_site_rules(item, t, why);

	if (record != NULL)
		forwarding_to_record(rule != NULL ? &rule->forwarding : &(struct forwarding){ 0 }, record);
	return record != NULL;
}

const struct site_kind site_forwarding_kind = { .noun = "forwarding of",
	                                        .tag = "forwarding",
	                                        .decides_delivery = true,
	                                        .records = RULES_RECORDS,
	                                        .is_of_account = true,
	                                        .describe = describe_site_forwarding,
	                                        .check = check_site_forwarding,
	                                        .store = store_site_forwarding };

struct site_item *site_forwarding_new(struct site_import *run, struct site_origin origin, const struct site_user *user)
{
	return new_rule_item(run, &site_forwarding_kind, origin, user);
}

void site_forwarding_set(struct site_item *item, const struct forwarding *f)
{
	struct buffer text = { 0 };

	((struct site_rule *)item->value)->forwarding = *f;
	add_forwarding_text(&text, f);
	item->wanted = arena_adopt(item->run->arena, &text);
}

/* Replies. */

static void add_reply_text(struct buffer *to, const struct vacation *v)
{
	if (v->is_enabled)
		buffer_addf(to, "%llu %llu %s\n%s%s", (unsigned long long)v->start, (unsigned long long)v->end,
		            v->subject, v->text, v->html);
}

static void describe_site_reply(const struct site_item *item, struct registry_txn *t, struct buffer *to)
{
	const struct vacation v = vacation_from_record(registry_get(t, RULES_RECORDS, bytes_of(item->name)));

	add_reply_text(to, &v);
}

static bool check_site_reply(const struct site_item *item, struct fault *why)
{
	return vacation_check(&((const struct site_rule *)item->value)->vacation, (uint64_t)clock_wall_s(), why) &&
	       check_rule_support(item, 0, why);
}

static bool store_site_reply(const struct site_item *item, struct registry_txn *t, struct fault *why)
{
	const struct site_rule *rule = item->value;
	json_t *record = edit_site_rules(item, t, why);

	if (record != NULL)
		vacation_to_record(rule != NULL ? &rule->vacation : &(struct vacation){ 0 }, record);
	return record != NULL;
}

static const struct site_kind site_reply_kind = { .noun = "out-of-office reply of",
	                                          .tag = "reply",
	                                          .records = RULES_RECORDS,
	                                          .is_of_account = true,
	                                          .describe = describe_site_reply,
	                                          .check = check_site_reply,
	                                          .store = store_site_reply };

static struct site_item *new_reply_item(struct site_import *run, const struct site_reply *reply,
                                        const struct site_user *user)
{
	struct site_item *item = new_rule_item(run, &site_reply_kind, reply->origin, user);
	struct vacation *v = &((struct site_rule *)item->value)->vacation;
	struct buffer text = { 0 };

	*v = (struct vacation){ .is_enabled = true,
		                .subject = reply->subject,
		                .text = reply->text,
		                .html = "",
		                .start = reply->start,
		                .end = reply->end };
	add_reply_text(&text, v);
	item->wanted = arena_adopt(run->arena, &text);
	return item;
}

bool site_import_replies(struct site_import *run, struct fault *why)
{
	struct site_list items = { 0 }, removed = { 0 };
	struct map *seen = site_map_new(run);

	for (size_t i = 0; i < run->replies.count; i++) {
		const struct site_reply *reply = run->replies.at[i];

		if (alias_check_name(bytes_of(reply->address), NULL))
			(void)entry_address_of(run, reply->address);
	}
	if (!entry_addresses_look_up(run, why))
		return false;
	for (size_t i = 0; i < run->replies.count; i++) {
		const struct site_reply *reply = run->replies.at[i];
		const struct site_user *user = alias_check_name(bytes_of(reply->address), NULL)
		                                       ? entry_address_user(entry_address_of(run, reply->address))
		                                       : NULL;

		if (reply->end != 0 && reply->end <= (uint64_t)clock_wall_s())
			continue;
		if (user == NULL)
			site_report(run, SITE_FAILED, reply->origin.place, reply->address,
			            "the out-of-office reply needs this user; " SITE_USER_HINT);
		else if (map_put(seen, bytes_of(user->id), run) != NULL)
			site_report(run, SITE_FAILED, reply->origin.place, reply->address,
			            "the user has several out-of-office replies; the first is used");
		else
			site_list_add(run, &items, new_reply_item(run, reply, user));
	}
	return site_items_store(run, &items, why) && site_items_find_removed(run, &site_reply_kind, &removed, why) &&
	       site_items_remove(run, &removed, why);
}

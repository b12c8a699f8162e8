/* test_intent_rows.c - the route, the subjects and the effects of every intent. A missing subject lets a change pass
 * the freeze of a move, or sends it to the wrong partition. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "import.h"
#include "intent_effect.h"
#include "intent_subject.h"

#define TEXT(s) \
	{ \
		(const uint8_t *)(s), sizeof(s) - 1 \
	}

static const struct rename_pair pairs[] = { { TEXT("a"), TEXT("b") }, { TEXT("c"), TEXT("d") } };
static const struct bytes names[] = { TEXT("a"), TEXT("b") };
static const mailbox_id_t ids[] = { 7, 8 };
static const struct user_place places[] = { { 0, 0 }, { 7, 1 }, { 8, 0 } };
static const struct place_message messages[] = { { .body = TEXT("one") }, { .body = TEXT("two") } };
static struct append_target filings[] = { { .mailbox = TEXT("d") }, { .mailbox = TEXT("e") } };
static const struct append_decision decision = { .inbox = TEXT("c"), .filings = filings, .filing_count = 2 };
static struct append_target targets[] = { { .mailbox = TEXT("a") }, { .mailbox = TEXT("b"), .decision = &decision } };
static const struct intent_import import = { .name = TEXT("a"), .rename = { .pairs = pairs, .count = 2 } };
static const struct salvage_item message_item = { .kind = SALVAGE_MESSAGE, .name = TEXT("a"), .body = TEXT("one") };
static const struct salvage_item expunge_item = { .kind = SALVAGE_EXPUNGE };
static const struct salvage_item rename_item = { .kind = SALVAGE_RENAME, .name = TEXT("b") };
static const struct salvage_item delete_item = { .kind = SALVAGE_DELETE };
static struct uid_range uids = { 5, 6 };

static const struct example {
	struct intent in;
	enum intent_route route;
	const char *subjects, *effects;
	struct intent_answer answer;
} examples[] = {
#define NO_ANSWER \
	{ \
		.result = STORE_OK \
	}
	{ { .op = INTENT_EPOCH }, ROUTE_NAMED, "", "", NO_ANSWER },
	{ { .op = INTENT_RECLAIM }, ROUTE_NAMED, "", "", NO_ANSWER },
	{ { .op = INTENT_DIGEST }, ROUTE_NAMED, "", "", NO_ANSWER },
	{ { .op = INTENT_LEVEL }, ROUTE_NAMED, "", "", NO_ANSWER },
	{ { .op = INTENT_FREE_KEYWORDS }, ROUTE_NAMED, "", "", NO_ANSWER },
	{ { .op = INTENT_RENEW }, ROUTE_NAMED, "", "", NO_ANSWER },
	{ { .op = INTENT_ARCHIVE }, ROUTE_NAMED, "", "", NO_ANSWER },
	{ { .op = INTENT_ARRIVE, .arrive.root = TEXT("a") }, ROUTE_NAMED, "", "", NO_ANSWER },
	{ { .op = INTENT_BARRIER }, ROUTE_TO_ALL, "", "", NO_ANSWER },
	{ { .op = INTENT_CREATE, .create = { .name = TEXT("a"), .partition = TEXT("p") } },
	  ROUTE_BY_SUBJECTS,
	  "new a on p;",
	  "created a;",
	  NO_ANSWER },
	{ { .op = INTENT_DELETE, .delete.name = TEXT("a") }, ROUTE_BY_SUBJECTS, "name a;", "deleted a;", NO_ANSWER },
	{ { .op = INTENT_DELETE, .delete.name = TEXT("a") },
	  ROUTE_BY_SUBJECTS,
	  "name a;",
	  "expunged a;",
	  { .is_partial = true } },
	{ { .op = INTENT_SET_ASIDE, .set_aside = { names, 2, false } },
	  ROUTE_BY_SUBJECTS,
	  "name a;name b;",
	  "deleted a;deleted b;",
	  NO_ANSWER },
	{ { .op = INTENT_SET_ASIDE, .set_aside = { names, 1, true } },
	  ROUTE_BY_SUBJECTS,
	  "name a;",
	  "departed a;",
	  NO_ANSWER },
	{ { .op = INTENT_PURGE, .purge = { ids, 2, 10 } }, ROUTE_NAMED, "", "purged #7;", { .at = 1 } },
	{ { .op = INTENT_RENAME, .rename = { .pairs = pairs, .count = 2 } },
	  ROUTE_BY_SUBJECTS,
	  "name a;name b;name c;name d;",
	  "renamed a to b;renamed c to d;",
	  NO_ANSWER },
	{ { .op = INTENT_RENAME_INBOX, .rename_inbox = { .from = TEXT("a"), .to = TEXT("b"), .partition = TEXT("p") } },
	  ROUTE_BY_SUBJECTS,
	  "name a;new b;",
	  "created b;copied a to b;expunged a;",
	  NO_ANSWER },
	{ { .op = INTENT_SET_ACL, .set_acl.name = TEXT("a") }, ROUTE_BY_SUBJECTS, "name a;", "", NO_ANSWER },
	{ { .op = INTENT_APPEND, .append = { .targets = targets, .target_count = 2 } },
	  ROUTE_BY_TARGETS,
	  "name a;name b;name c;name d;name e;",
	  "delivered to 2;",
	  NO_ANSWER },
	{ { .op = INTENT_PLACE, .place = { .target = TEXT("a"), .messages = messages, .count = 2 } },
	  ROUTE_BY_SUBJECTS,
	  "name a;",
	  "added a one as 5;added a two as 6;",
	  { .new_uids = &uids, .new_uid_count = 1 } },
	{ { .op = INTENT_PLACE, .place = { .target = TEXT("a"), .messages = messages, .count = 1, .source = 7 } },
	  ROUTE_BY_SUBJECTS,
	  "name a;id 7;",
	  "added a one as 5;expunged #7;",
	  { .new_uids = &uids, .new_uid_count = 1 } },
	{ { .op = INTENT_STORE, .store.mailbox = 7 }, ROUTE_BY_SUBJECTS, "id 7;", "", NO_ANSWER },
	{ { .op = INTENT_EXPUNGE, .expunge.mailbox = 7 }, ROUTE_BY_SUBJECTS, "id 7;", "expunged #7;", NO_ANSWER },
	{ { .op = INTENT_DROP_KEPT, .drop_kept.mailbox = 7 }, ROUTE_BY_SUBJECTS, "id 7;", "", NO_ANSWER },
	{ { .op = INTENT_UNDELETE, .undelete.name = TEXT("a") },
	  ROUTE_NAMED,
	  "name a;",
	  "restored a to a;",
	  NO_ANSWER },
	{ { .op = INTENT_COPY, .copy = { .mailbox = 7, .target = TEXT("a") } },
	  ROUTE_BY_SUBJECTS,
	  "id 7;name a;",
	  "copied #7 to a;",
	  NO_ANSWER },
	{ { .op = INTENT_MOVE, .copy = { .mailbox = 7, .target = TEXT("a") } },
	  ROUTE_BY_SUBJECTS,
	  "id 7;name a;",
	  "copied #7 to a;expunged #7;",
	  NO_ANSWER },
	{ { .op = INTENT_SUBSCRIBE, .subscribe = { TEXT("fred"), TEXT("a") } },
	  ROUTE_BY_SUBJECTS,
	  "user fred;",
	  "",
	  NO_ANSWER },
	{ { .op = INTENT_FOLLOW, .follow = { .user = TEXT("fred"), .inbox = TEXT("a") } },
	  ROUTE_BY_SUBJECTS,
	  "name a;user fred;",
	  "",
	  NO_ANSWER },
	{ { .op = INTENT_UNSUBSCRIBE, .subscribe = { TEXT("fred"), TEXT("a") } },
	  ROUTE_BY_SUBJECTS,
	  "user fred;",
	  "",
	  NO_ANSWER },
	{ { .op = INTENT_ATTRIBUTE, .attribute.name = TEXT("a") }, ROUTE_BY_SUBJECTS, "name a;", "", NO_ANSWER },
	{ { .op = INTENT_ATTRIBUTE, .attribute.mailbox = 7 }, ROUTE_BY_SUBJECTS, "name;id 7;", "", NO_ANSWER },
	{ { .op = INTENT_SCRIPT, .script.inbox = TEXT("a") }, ROUTE_BY_SUBJECTS, "name a;", "", NO_ANSWER },
	{ { .op = INTENT_SET_QUOTA, .set_quota.name = TEXT("a") }, ROUTE_BY_SUBJECTS, "root a;", "", NO_ANSWER },
	{ { .op = INTENT_USER, .user = { TEXT("fred"), TEXT("bob"), places, 3, false } },
	  ROUTE_NAMED,
	  "user fred;user bob;id 7;id 8;",
	  "",
	  NO_ANSWER },
	{ { .op = INTENT_IMPORT, .import = &import }, ROUTE_NAMED, "name a;name b;name d;", "", NO_ANSWER },
	{ { .op = INTENT_SALVAGE, .salvage.item = &message_item },
	  ROUTE_NAMED,
	  "",
	  "salvage added #7 a one as 5;",
	  { .mailbox = 7, .new_uids = &uids, .new_uid_count = 1 } },
	{ { .op = INTENT_SALVAGE, .salvage.item = &message_item }, ROUTE_NAMED, "", "", { .mailbox = 7 } },
	{ { .op = INTENT_SALVAGE, .salvage.item = &expunge_item },
	  ROUTE_NAMED,
	  "",
	  "salvage expunged #7;",
	  { .mailbox = 7, .uids = &uids, .uid_count = 1 } },
	{ { .op = INTENT_SALVAGE, .salvage.item = &rename_item },
	  ROUTE_NAMED,
	  "",
	  "salvage renamed #7 to b;",
	  { .mailbox = 7, .gone_name = TEXT("a"), .new_name = TEXT("b") } },
	{ { .op = INTENT_SALVAGE, .salvage.item = &delete_item },
	  ROUTE_NAMED,
	  "",
	  "salvage deleted #7;",
	  { .mailbox = 7, .gone_name = TEXT("a") } },
};
#define EXAMPLE_COUNT (sizeof(examples) / sizeof(examples[0]))

static void add_field(struct buffer *to, const char *before, struct bytes value)
{
	if (value.n > 0)
		buffer_addf(to, "%s%.*s", before, BYTES_FMT(value));
}

static void print_subject(void *arg, const struct intent_subject *s)
{
	static const char *const kinds[] = { [SUBJECT_NAME] = "name",
		                             [SUBJECT_NEW_NAME] = "new",
		                             [SUBJECT_ID] = "id",
		                             [SUBJECT_QUOTA_ROOT] = "root",
		                             [SUBJECT_USER] = "user" };
	struct buffer *to = arg;

	buffer_add_str(to, kinds[s->kind]);
	add_field(to, " ", s->name);
	add_field(to, " on ", s->partition);
	if (s->kind == SUBJECT_ID)
		buffer_addf(to, " %llu", (unsigned long long)*s->id);
	buffer_add_u8(to, ';');
}

static void print_effect(void *arg, const struct intent_effect *e)
{
	static const char *const kinds[] = {
		[EFFECT_DELIVERED] = "delivered", [EFFECT_ADDED] = "added",       [EFFECT_EXPUNGED] = "expunged",
		[EFFECT_COPIED] = "copied",       [EFFECT_RESTORED] = "restored", [EFFECT_CREATED] = "created",
		[EFFECT_RENAMED] = "renamed",     [EFFECT_DELETED] = "deleted",   [EFFECT_DEPARTED] = "departed",
		[EFFECT_PURGED] = "purged"
	};
	struct buffer *to = arg;

	buffer_addf(to, "%s%s", e->is_salvaged ? "salvage " : "", kinds[e->kind]);
	if (e->mailbox != 0)
		buffer_addf(to, " #%llu", (unsigned long long)e->mailbox);
	add_field(to, " ", e->name);
	add_field(to, " to ", e->target);
	add_field(to, " ", e->body);
	if (e->uid != 0)
		buffer_addf(to, " as %u", e->uid);
	if (e->append != NULL)
		buffer_addf(to, " to %zu", e->append->target_count);
	buffer_add_u8(to, ';');
}

static void expect_text(struct buffer *got, const char *expected, size_t example)
{
	if (!bytes_equal_str(buffer_bytes(got), expected))
		fail_msg("example %zu: \"%.*s\" instead of \"%s\"", example, BYTES_FMT(buffer_bytes(got)), expected);
	buffer_fini(got);
}

static void test_each_intent_has_an_example(void **state)
{
#define OP_OF(op, row) { op, #op },
	static const struct {
		enum intent_op op;
		const char *name;
	} all[] = { INTENTS(OP_OF) };

	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		size_t k = 0;

		while (k < EXAMPLE_COUNT && examples[k].in.op != all[i].op)
			k++;
		if (k == EXAMPLE_COUNT)
			fail_msg("%s has no example", all[i].name);
	}
}

static void test_routes_subjects_and_effects(void **state)
{
	for (size_t i = 0; i < EXAMPLE_COUNT; i++) {
		struct intent in = examples[i].in;
		struct buffer subjects = { 0 }, effects = { 0 };

		assert_int_equal(intent_route(&in), examples[i].route);
		intent_each_subject(&in, print_subject, &subjects);
		expect_text(&subjects, examples[i].subjects, i);
		intent_each_effect(&in, &examples[i].answer, print_effect, &effects);
		expect_text(&effects, examples[i].effects, i);
	}
}

static void test_only_the_steps_of_a_move_move_mailboxes(void **state)
{
	for (size_t i = 0; i < EXAMPLE_COUNT; i++) {
		const struct intent *in = &examples[i].in;

		assert_int_equal(intent_moves_mailboxes(in),
		                 in->op == INTENT_ARRIVE || in->op == INTENT_IMPORT ||
		                         (in->op == INTENT_SET_ASIDE && in->set_aside.is_stale));
	}
}

static void expect_within(void *arg, const struct intent_subject *s)
{
	const uintptr_t at = s->kind == SUBJECT_ID ? (uintptr_t)s->id : (uintptr_t)s->uidvalidity_above;

	if (s->kind == SUBJECT_ID || s->kind == SUBJECT_NEW_NAME)
		assert_in_range(at, (uintptr_t)arg, (uintptr_t)arg + sizeof(struct intent) - 1);
}

/* Routing writes through these pointers into its own copy of the intent. */
static void test_subjects_of_routed_intents_point_into_the_intent(void **state)
{
	for (size_t i = 0; i < EXAMPLE_COUNT; i++) {
		struct intent in = examples[i].in;

		if (intent_route(&in) != ROUTE_NAMED)
			intent_each_subject(&in, expect_within, &in);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_intent_has_an_example),
		cmocka_unit_test(test_routes_subjects_and_effects),
		cmocka_unit_test(test_only_the_steps_of_a_move_move_mailboxes),
		cmocka_unit_test(test_subjects_of_routed_intents_point_into_the_intent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

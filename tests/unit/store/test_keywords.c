/* test_keywords.c - the keywords of messages against a model, while names and sets are added, freed and moved. */
#include "store_lib.h"

#include "imap_event.h"
#include "keyword_census.h"
#include "parcel.h"
#include "view_keywords.h"

#define NAMES 6000
#define MAX_UID 2000
#define MAILBOXES 2

static const char *const mailbox_names[MAILBOXES] = { "user.fred", "user.fred.other" };
static struct bytes names[NAMES];

/* The mailbox with index I has id I + 1. */
struct model {
	struct store *store;
	unsigned seed, limit, universe;
	struct model_message {
		enum { ABSENT, LIVE, KEPT } state;
		bool has[512];
	} messages[MAILBOXES][MAX_UID];
	uint32_t uidnext[MAILBOXES];
	unsigned refusals;
};

static struct intent_answer submit(struct store *s, struct intent in)
{
	struct arena a = { 0 };
	const struct intent_answer out = run(s, in, &a);

	arena_fini(&a);
	return out;
}

static void set_level(struct store *s, uint64_t level)
{
	assert_int_equal(submit(s, (struct intent){ .op = INTENT_LEVEL, .level = { level } }).result, STORE_OK);
}

static struct store *open_at_level(const char *name, uint64_t level, unsigned limit)
{
	struct store_options o = options(name);
	struct fault why;
	struct store *s;

	o.keywords_max = limit;
	o.expunge_delay = 3600;
	o.segment_size = 64u << 20;
	o.map_size = 512u << 20;
	s = store_open(&o, &why);
	assert_non_null(s);
	if (level == 0)
		return s;
	assert_int_equal(submit(s, (struct intent){ .op = INTENT_EPOCH,
	                                            .epoch = { .epoch = epoch,
	                                                       .master = BYTES_LIT("a1"),
	                                                       .in_sync = BYTES_LIT("a1") } })
	                         .result,
	                 STORE_OK);
	set_level(s, level);
	return s;
}

static struct store *open_with_mailboxes(const char *name, uint64_t level, unsigned limit)
{
	struct store *s = open_at_level(name, level, limit);

	for (size_t i = 0; i < MAILBOXES; i++)
		assert_int_equal(submit(s, create(mailbox_names[i])).mailbox, i + 1);
	return s;
}

static void close_and_verify(struct store **s, const char *name)
{
	struct store_options o = options(name);
	char *text = NULL;
	size_t n = 0;
	FILE *out = open_memstream(&text, &n);
	uint64_t problems;
	struct fault why;

	o.map_size = 512u << 20;
	store_close(s);
	assert_true(store_verify(&o, out, &problems, &why));
	(void)fclose(out);
	if (problems > 0)
		fail_msg("%s", text);
	free(text);
}

static enum store_result add_message(struct store *s, size_t box, const struct bytes *keywords, size_t count)
{
	struct append_target t = { .mailbox = bytes_of(mailbox_names[box]),
		                   .keywords = keywords,
		                   .keyword_count = count };
	const struct intent in = { .op = INTENT_APPEND,
		                   .append = { &t, 1, BYTES_NONE, BYTES_LIT("a"), BYTES_LIT("b"), BYTES_NONE } };

	return append_target_result(&t, submit(s, in).result);
}

static enum store_result change(struct store *s, size_t box, struct uid_range uids, enum intent_store_how how,
                                const struct bytes *keywords, size_t count)
{
	return submit(s, (struct intent){ .op = INTENT_STORE,
	                                  .store = { .mailbox = box + 1, &uids, 1, how, 0, keywords, count } })
	        .result;
}

static void expunge(struct store *s, size_t box, struct uid_range uids)
{
	assert_int_equal(
		submit(s, (struct intent){ .op = INTENT_EXPUNGE, .expunge = { .mailbox = box + 1, &uids, 1 } }).result,
		STORE_OK);
}

static struct intent copy(size_t from, const struct uid_range *uids, size_t to, bool is_move)
{
	return (struct intent){ .op = is_move ? INTENT_MOVE : INTENT_COPY,
		                .copy = { .mailbox = from + 1, uids, 1, bytes_of(mailbox_names[to]) } };
}

/* Only its numbers may be read. */
static struct mailbox record_of(struct store *s, size_t box, unsigned *name_count_r)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct mailbox m;

	assert_int_equal(store_view_mailbox(v, bytes_of(mailbox_names[box]), &m, &why), STORE_OK);
	if (name_count_r != NULL)
		*name_count_r = keyword_count(&m);
	store_view_close(&v);
	return m;
}

static unsigned count_names(struct store *s, size_t box)
{
	unsigned count;

	(void)record_of(s, box, &count);
	return count;
}

static bool accepts_keyword(struct store *s, size_t box, unsigned limit)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct mailbox m;
	bool accepts;

	assert_int_equal(store_view_mailbox(v, bytes_of(mailbox_names[box]), &m, &why), STORE_OK);
	accepts = store_view_accepts_keyword(v, &m, limit);
	store_view_close(&v);
	return accepts;
}

/* ---- sweeping ---- */

/* Begin C if IS_FIRST, and read up to BUDGET records. */
static bool census_step(struct store *s, size_t box, struct keyword_census *c, bool is_first, size_t budget)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct mailbox m;
	bool is_complete;

	assert_int_equal(store_view_mailbox_by_id(v, box + 1, &m, &why), STORE_OK);
	if (is_first)
		keyword_census_begin(&m, c);
	is_complete = keyword_census_step(c, store_view_txn(v), &m, &budget);
	store_view_close(&v);
	return is_complete;
}

static enum store_result free_unused(struct store *s, size_t box, struct keyword_census *c, epoch_t term)
{
	struct intent in = { .op = INTENT_FREE_KEYWORDS, .free_keywords = { box + 1, term, c, 0 } };
	struct intent_answer out;
	struct fault why;

	do {
		struct arena a = { 0 };

		assert_int_equal(store_reserve_space(s, intent_cost(&in), INTENT_GROWS, &why), STORE_OK);
		assert_int_equal(store_turn_begin(s, epoch, &why), STORE_OK);
		store_turn_add(s, &in, &a, &out);
		flush(s);
		assert_int_equal(store_turn_commit(s, store_last_lsn(s), NULL, &why), STORE_OK);
		arena_fini(&a);
	} while (out.result == STORE_OK && out.is_partial);
	keyword_census_end(c);
	return out.result;
}

static void sweep(struct store *s, size_t box)
{
	struct keyword_census c;

	assert_true(census_step(s, box, &c, true, SIZE_MAX));
	assert_int_equal(free_unused(s, box, &c, epoch), STORE_OK);
}

/* ---- moving ---- */

static const struct parcel_tree *tree_for(uint64_t level)
{
	static struct parcel_tree tree;

	tree = (struct parcel_tree){ BYTES_LIT("user.fred"), BYTES_LIT("fred"), BYTES_LIT("old"), level, 0 };
	return &tree;
}

static enum store_result arrive(struct store *to, enum arrive_how how, struct bytes parcel)
{
	return submit(to,
	              (struct intent){ .op = INTENT_ARRIVE,
	                               .arrive = { how, BYTES_LIT("user.fred"), parcel, BYTES_LIT("default"), 50, 0 } })
	        .result;
}

static bool fits(struct store *from, uint64_t level, struct fault *why)
{
	struct store_view *v = store_view_open(from, why);
	const bool ok = parcel_fits_target(v, tree_for(level), why);

	store_view_close(&v);
	return ok;
}

/* One round. False: the target has asked for a mailbox again. */
static bool carry(struct store *from, struct store *to)
{
	const struct parcel_tree *tree = tree_for(store_format_level(to));
	struct buffer b = { 0 };
	struct fault why;
	struct store_view *v = store_view_open(to, &why);
	struct parcel_source *p;
	enum store_result result = STORE_OK;
	enum parcel_next next;

	assert_int_equal(parcel_position(v, tree, &b, &why), STORE_OK);
	store_view_close(&v);
	p = parcel_source_new(tree, buffer_bytes(&b), false, &why);
	v = store_view_open(from, &why);
	for (buffer_clear(&b); result == STORE_OK && (next = parcel_source_next(p, v, &b, &why)) == PARCEL_READ;
	     buffer_clear(&b))
		result = arrive(to, ARRIVE_PARCEL, buffer_bytes(&b));
	assert_int_not_equal(next, PARCEL_FAILED);
	assert_true(result == STORE_OK || result == STORE_CONFLICT);
	store_view_close(&v);
	parcel_source_free(&p);
	buffer_fini(&b);
	return result == STORE_OK;
}

/* ---- the model ---- */

static unsigned pick(struct model *d, unsigned count)
{
	return (unsigned)rand_r(&d->seed) % count;
}

static void check_message(const struct model *d, struct keyword_table table, uint64_t value, const bool *has)
{
	bool found[512] = { false };
	struct keyword_walk w;
	struct bytes name;
	uint64_t number;

	for (keyword_walk_begin(table, value, &w); keyword_walk_next(&w, &name);) {
		assert_true(bytes_to_u64(bytes_from(name, 1), d->universe - 1, &number) && !found[number]);
		found[number] = true;
	}
	assert_memory_equal(found, has, sizeof(found));
	for (unsigned i = (unsigned)(value % 37); i < d->universe; i += 37)
		assert_int_equal(keyword_is_in(table, value, names[i]), has[i]);
}

static void check_store(const struct model *d, struct store *s)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);

	for (size_t box = 0; box < MAILBOXES; box++) {
		struct mailbox m;
		struct message msg;

		assert_int_equal(store_view_mailbox(v, bytes_of(mailbox_names[box]), &m, &why), STORE_OK);
		for (uint32_t uid = 1; uid < d->uidnext[box]; uid++) {
			const struct model_message *x = &d->messages[box][uid];

			if (x->state == ABSENT)
				continue;
			assert_int_equal(store_view_event_message(v, m.id, uid, &msg, &why), STORE_OK);
			check_message(d, store_view_keywords(v, &m), msg.keywords, x->has);
		}
	}
	store_view_close(&v);
}

/* How many names the messages of BOX and MORE have together. */
static unsigned count_used(const struct model *d, size_t box, bool with_kept, const bool *more)
{
	bool used[512] = { false };
	unsigned count = 0;

	for (uint32_t uid = 1; uid < d->uidnext[box]; uid++) {
		const struct model_message *x = &d->messages[box][uid];

		for (unsigned i = 0; (x->state == LIVE || (with_kept && x->state == KEPT)) && i < d->universe; i++)
			used[i] |= x->has[i];
	}
	for (unsigned i = 0; i < d->universe; i++)
		count += used[i] || (more != NULL && more[i]);
	return count;
}

/* A refusal is right only if the names in use and those that were asked for exceed the limit. */
static bool was_accepted(struct model *d, size_t box, const bool *wanted, enum store_result result)
{
	if (result == STORE_OK)
		return true;
	assert_int_equal(result, STORE_LIMIT);
	assert_true(count_used(d, box, false, wanted) > d->limit);
	d->refusals++;
	return false;
}

static size_t pick_names(struct model *d, struct bytes *list, bool *has)
{
	const size_t count = pick(d, 4) == 0 ? pick(d, d->limit / 2) : pick(d, 4);

	for (size_t i = 0; i < count; i++) {
		const unsigned number = pick(d, d->universe);

		list[i] = names[number];
		has[number] = true;
	}
	return count;
}

static struct uid_range pick_uids(struct model *d, size_t box)
{
	const uint32_t next = d->uidnext[box], first = next - pick(d, next < 25 ? next : 25);

	return (struct uid_range){ pick(d, 30) == 0 ? 1 : first, first + pick(d, 4) };
}

static void model_append(struct model *d, size_t box)
{
	struct model_message x = { .state = LIVE };
	struct bytes list[512];
	const size_t count = pick_names(d, list, x.has);

	if (was_accepted(d, box, x.has, add_message(d->store, box, list, count)))
		d->messages[box][d->uidnext[box]++] = x;
}

static void model_store(struct model *d, size_t box)
{
	const enum intent_store_how how = (enum intent_store_how)pick(d, 3);
	const struct uid_range uids = pick_uids(d, box);
	bool named[512] = { false };
	struct bytes list[512];
	const size_t count = pick_names(d, list, named);
	const modseq_t before = record_of(d->store, box, NULL).highestmodseq;
	bool has_changed = false;

	if (!was_accepted(d, box, named, change(d->store, box, uids, how, list, count)))
		return;
	for (uint32_t uid = uids.first; uid <= uids.last; uid++) {
		struct model_message *x = &d->messages[box][uid];

		for (unsigned i = 0; x->state == LIVE && i < d->universe; i++) {
			const bool has = named[i] ? how != INTENT_FLAGS_TAKE : x->has[i] && how != INTENT_FLAGS_REPLACE;

			has_changed |= has != x->has[i];
			x->has[i] = has;
		}
	}
	assert_int_equal(record_of(d->store, box, NULL).highestmodseq, before + has_changed);
}

static void model_copy(struct model *d, size_t from)
{
	const size_t to = pick(d, MAILBOXES);
	const uint32_t end = d->uidnext[from];
	struct uid_range uids = pick_uids(d, from);
	const bool is_move = pick(d, 2) == 0;
	bool wanted[512] = { false };

	uids.first = uids.last > uids.first + 3 ? uids.last - 3 : uids.first;
	for (uint32_t uid = uids.first; uid <= uids.last; uid++) {
		for (unsigned i = 0; d->messages[from][uid].state == LIVE && i < d->universe; i++)
			wanted[i] |= d->messages[from][uid].has[i];
	}
	if (!was_accepted(d, to, wanted, submit(d->store, copy(from, &uids, to, is_move)).result))
		return;
	for (uint32_t uid = uids.first; uid <= uids.last && uid < end; uid++) {
		if (d->messages[from][uid].state != LIVE)
			continue;
		d->messages[to][d->uidnext[to]++] = d->messages[from][uid];
		d->messages[from][uid].state = is_move ? ABSENT : LIVE;
	}
}

static void model_expunge(struct model *d, size_t box)
{
	const struct uid_range uids = pick_uids(d, box);

	expunge(d->store, box, uids);
	for (uint32_t uid = uids.first; uid <= uids.last; uid++) {
		if (d->messages[box][uid].state == LIVE)
			d->messages[box][uid].state = KEPT;
	}
}

static void model_undelete(struct model *d, size_t box)
{
	const struct uid_range uids = pick_uids(d, box);
	const struct intent in = { .op = INTENT_UNDELETE, .undelete = { bytes_of(mailbox_names[box]), &uids, 1, 0 } };

	assert_int_equal(submit(d->store, in).result, STORE_OK);
	for (uint32_t uid = uids.first; uid <= uids.last; uid++) {
		struct model_message *x = &d->messages[box][uid];

		if (x->state != KEPT)
			continue;
		x->state = LIVE;
		d->messages[box][d->uidnext[box]++] = *x;
		x->state = ABSENT;
	}
}

static void model_reclaim(struct model *d)
{
	assert_int_equal(
		submit(d->store, (struct intent){ .op = INTENT_RECLAIM, .reclaim = { INT64_MAX, MAX_UID } }).result,
		STORE_OK);
	for (size_t box = 0; box < MAILBOXES; box++) {
		for (uint32_t uid = 1; uid < d->uidnext[box]; uid++) {
			if (d->messages[box][uid].state == KEPT)
				d->messages[box][uid].state = ABSENT;
		}
	}
}

static void model_step(struct model *d)
{
	static void (*const steps[])(struct model *, size_t) = { model_append,  model_append,  model_store,
		                                                 model_store,   model_store,   model_copy,
		                                                 model_expunge, model_expunge, model_undelete };

	if (pick(d, 25) == 0)
		model_reclaim(d);
	else
		steps[pick(d, sizeof(steps) / sizeof(steps[0]))](d, pick(d, MAILBOXES));
}

/* The first mailbox begins below the level. It uses all bits, and one of its masks looks like a reference. */
static struct model *new_model(const char *name, unsigned seed, unsigned limit, unsigned universe)
{
	const uint64_t masks[] = { UINT64_MAX, keyword_reference(5) };
	struct model *d = must_calloc(1, sizeof(*d));

	d->store = open_with_mailboxes(name, STORE_LEVEL_KEYWORD_SETS - 1, limit);
	d->seed = seed;
	d->limit = limit;
	d->universe = universe;
	d->uidnext[0] = d->uidnext[1] = 1;
	for (size_t i = 0; i < 2; i++) {
		struct model_message *x = &d->messages[0][d->uidnext[0]++];
		struct bytes list[KEYWORD_BITS];
		size_t count = 0;

		x->state = LIVE;
		for (unsigned bit = 0; bit < KEYWORD_BITS; bit++) {
			x->has[bit] = (masks[i] >> bit & 1) != 0;
			if (x->has[bit])
				list[count++] = names[bit];
		}
		assert_int_equal(add_message(d->store, 0, list, count), STORE_OK);
	}
	assert_int_equal(add_message(d->store, 0, &names[KEYWORD_BITS], 1), STORE_LIMIT);
	assert_int_equal(record_of(d->store, 0, NULL).keyword_version, 0);
	set_level(d->store, STORE_LEVEL_KEYWORD_SETS);
	return d;
}

/* A census of the first mailbox is always under way, and so is a move. */
static void run_model(unsigned seed)
{
	char name[32], other[48], moved[48];
	struct store *follower, *target;
	struct keyword_census c;
	struct model *d;
	char *a, *b;

	(void)snprintf(name, sizeof(name), "model%u", seed);
	(void)snprintf(other, sizeof(other), "%s-follower", name);
	(void)snprintf(moved, sizeof(moved), "%s-target", name);
	d = new_model(name, seed, 150, 400);
	follower = open_at_level(other, 0, 1);
	target = open_at_level(moved, STORE_LEVEL_KEYWORD_SETS, 1);
	(void)census_step(d->store, 0, &c, true, 0);
	for (unsigned step = 1; step <= 400; step++) {
		const bool is_complete = census_step(d->store, 0, &c, false, 8);

		model_step(d);
		if (is_complete) {
			assert_int_not_equal(free_unused(d->store, 0, &c, epoch), STORE_FAILED);
			(void)census_step(d->store, 0, &c, true, 0);
		}
		if (step % 10 == 0)
			check_store(d, d->store);
		if (step % 50 == 0)
			assert_true(carry(d->store, target));
	}
	keyword_census_end(&c);
	assert_true(d->refusals > 0 && d->refusals < 200);
	for (size_t box = 0; box < MAILBOXES; box++) {
		sweep(d->store, box);
		assert_int_equal(count_names(d->store, box), count_used(d, box, true, NULL));
	}
	assert_true(carry(d->store, target));
	assert_int_equal(arrive(target, ARRIVE_SETTLE, BYTES_NONE), STORE_OK);
	check_store(d, target);
	copy_entries(d->store, follower);
	assert_string_equal(a = dump(d->store), b = dump(follower));
	free(a);
	free(b);
	close_and_verify(&d->store, name);
	close_and_verify(&follower, other);
	close_and_verify(&target, moved);
	free(d);
}

static void keywords_follow_the_model(void **state)
{
	for (unsigned seed = 1; seed <= 3; seed++)
		run_model(seed);
}

static void a_lower_level_gets_the_old_form(void **state)
{
	struct model *d = new_model("source", 7, 150, 400);
	struct store *target = open_at_level("old", STORE_LEVEL_KEYWORD_SETS - 1, 0);
	struct model_message *x = d->messages[0];
	struct mailbox m;
	struct fault why;

	assert_true(fits(d->store, 0, &why) && carry(d->store, target));
	assert_int_equal(change(d->store, 0, (struct uid_range){ 2, 2 }, INTENT_FLAGS_ADD, &names[100], 3), STORE_OK);
	x[2].has[100] = x[2].has[101] = x[2].has[102] = true;
	assert_true(fits(d->store, STORE_LEVEL_KEYWORD_SETS, &why) && !fits(d->store, 0, &why));
	assert_non_null(strstr(why.what, "user.fred has 67 keywords"));

	assert_int_equal(change(d->store, 0, (struct uid_range){ 1, 1 }, INTENT_FLAGS_TAKE, &names[3], 20), STORE_OK);
	memset(&x[1].has[3], false, 20);
	model_expunge(d, 0);
	sweep(d->store, 0);
	assert_true(fits(d->store, 0, &why));
	assert_false(carry(d->store, target)); /* the bits have changed, so it begins again */
	assert_true(carry(d->store, target));
	assert_int_equal(arrive(target, ARRIVE_SETTLE, BYTES_NONE), STORE_OK);
	check_store(d, target);
	m = record_of(target, 0, NULL);
	assert_true(m.keyword_count == 47 && m.keyword_version == 0 && m.keyword_set_bytes == 0);
	store_close(&d->store);
	close_and_verify(&target, "old");
	free(d);
}

/* ---- limits ---- */

static void kept_messages_count_only_against_the_slots(void **state)
{
	struct store *s = open_with_mailboxes("kept", STORE_LEVEL_KEYWORD_SETS, 1000);
	uint32_t uid = 1;

	for (; uid <= KEYWORD_SLOTS / 1000; uid++) {
		assert_true(accepts_keyword(s, 0, 1000));
		assert_int_equal(add_message(s, 0, &names[1000 * uid], 1000), STORE_OK);
		assert_false(accepts_keyword(s, 0, 1000));
		assert_int_equal(add_message(s, 0, names, 1), STORE_LIMIT);
		expunge(s, 0, (struct uid_range){ uid, uid });
	}
	assert_false(accepts_keyword(s, 0, 1000));
	assert_int_equal(add_message(s, 0, names, 1), STORE_LIMIT);
	assert_int_equal(submit(s, (struct intent){ .op = INTENT_RECLAIM, .reclaim = { INT64_MAX, 1 } }).result,
	                 STORE_OK);
	assert_true(accepts_keyword(s, 0, 1000));
	assert_int_equal(add_message(s, 0, names, 1), STORE_OK);
	assert_int_equal(count_names(s, 0), KEYWORD_SLOTS - 1000 + 1);
	close_and_verify(&s, "kept");
}

static void a_large_mailbox_waits_for_the_sweep(void **state)
{
	const struct uid_range all = { 1, 2 * KEYWORD_CENSUS_STEP }, first = { 1, 1 };
	struct store *s = open_with_mailboxes("large", STORE_LEVEL_KEYWORD_SETS, 10);
	struct keyword_census c;

	assert_int_equal(add_message(s, 0, NULL, 0), STORE_OK);
	while (record_of(s, 0, NULL).exists <= KEYWORD_CENSUS_STEP)
		assert_int_equal(submit(s, copy(0, &all, 0, false)).result, STORE_OK);
	assert_int_equal(store_take_crowded_mailbox(s), 0);
	assert_int_equal(change(s, 0, first, INTENT_FLAGS_ADD, names, 10), STORE_OK);
	assert_int_equal(change(s, 0, first, INTENT_FLAGS_TAKE, names, 4), STORE_OK);
	assert_int_equal(change(s, 0, first, INTENT_FLAGS_ADD, &names[10], 1), STORE_LIMIT);
	assert_false(accepts_keyword(s, 0, 10));
	assert_int_equal(store_take_crowded_mailbox(s), 1);

	assert_false(census_step(s, 0, &c, true, 0));
	assert_int_equal(free_unused(s, 0, &c, epoch), STORE_CONFLICT);
	assert_true(census_step(s, 0, &c, true, SIZE_MAX));
	assert_int_equal(free_unused(s, 0, &c, epoch + 1), STORE_CONFLICT);
	assert_true(census_step(s, 0, &c, true, SIZE_MAX));
	assert_int_equal(change(s, 0, first, INTENT_FLAGS_ADD, names, 1), STORE_OK);
	assert_int_equal(free_unused(s, 0, &c, epoch), STORE_OK);
	assert_int_equal(count_names(s, 0), 7);
	assert_int_equal(change(s, 0, first, INTENT_FLAGS_ADD, &names[10], 3), STORE_OK);
	store_close(&s);
}

/* Each STORE gives 1,024 messages new sets of more than 3,000 bytes. */
static void sets_are_limited_and_freed(void **state)
{
	const struct uid_range all = { 1, 1024 };
	struct store *s = open_with_mailboxes("sets", STORE_LEVEL_KEYWORD_SETS, KEYWORD_SLOTS);
	struct uid_range some[512];
	unsigned round = 0;

	assert_int_equal(add_message(s, 0, NULL, 0), STORE_OK);
	for (uint32_t count = 1, bit = 0; count < all.last; count *= 2, bit++) {
		some[0] = (struct uid_range){ count + 1, 2 * count };
		assert_int_equal(submit(s, copy(0, &all, 0, false)).result, STORE_OK);
		assert_int_equal(change(s, 0, some[0], INTENT_FLAGS_ADD, &names[bit], 1), STORE_OK);
	}
	assert_int_equal(change(s, 0, all, INTENT_FLAGS_ADD, &names[10], 3900), STORE_OK);
	for (; round < 5; round++)
		assert_int_equal(change(s, 0, all, INTENT_FLAGS_ADD, &names[4000 + round], 1), STORE_OK);
	assert_true(record_of(s, 0, NULL).keyword_set_bytes <= MAX_KEYWORD_SET_BYTES);
	/* Kept messages hold their sets. */
	for (uint32_t first = 1; round < 9; round++, first += 1024) {
		some[0] = (struct uid_range){ first, first + 1023 };
		assert_int_equal(submit(s, copy(0, some, 0, false)).result, STORE_OK);
		expunge(s, 0, some[0]);
		some[0] = (struct uid_range){ first + 1024, first + 2047 };
		assert_int_equal(change(s, 0, some[0], INTENT_FLAGS_ADD, &names[4000 + round], 1),
		                 round < 8 ? STORE_OK : STORE_LIMIT);
	}
	store_close(&s);
}

/* A store with small segments. Its first mailbox has a message with 3,000 keywords. */
static struct store *open_with_small_segments(const char *name)
{
	struct store_options o = options(name);
	struct fault why;
	struct store *s;

	o.keywords_max = KEYWORD_SLOTS;
	s = store_open(&o, &why);
	assert_non_null(s);
	set_level(s, STORE_LEVEL_KEYWORD_SETS);
	assert_int_equal(submit(s, create(mailbox_names[0])).result, STORE_OK);
	assert_int_equal(add_message(s, 0, names, 3000), STORE_OK);
	return s;
}

/* The COPY follows another intent in its turn, and adds more names than its cost covers. */
static void a_full_segment_only_delays_a_change(void **state)
{
	struct store *s = open_with_small_segments("segments");
	const struct uid_range first = { 1, 1 };
	struct intent make = create(mailbox_names[1]), in = copy(0, &first, 1, false);
	struct intent_answer out;
	struct arena a = { 0 };
	struct fault why;

	assert_int_equal(store_reserve_space(s, intent_cost(&make) + intent_cost(&in), INTENT_GROWS, &why), STORE_OK);
	assert_int_equal(store_turn_begin(s, epoch, &why), STORE_OK);
	store_turn_add(s, &make, &a, &out);
	store_turn_add(s, &in, &a, &out);
	assert_true(out.result == STORE_NO_SPACE && out.needs_next_turn && out.lsn == 0);
	flush(s);
	assert_int_equal(store_turn_commit(s, store_last_lsn(s), NULL, &why), STORE_OK);
	assert_int_equal(submit(s, in).result, STORE_OK);
	assert_int_equal(count_names(s, 1), 3000);
	arena_fini(&a);
	close_and_verify(&s, "segments");
}

static void an_inbox_is_renamed_at_the_end_of_a_segment(void **state)
{
	struct store *s = open_with_small_segments("rename");
	const struct intent in = { .op = INTENT_RENAME_INBOX,
		                   .rename_inbox = { .from = bytes_of(mailbox_names[0]),
		                                     .to = bytes_of(mailbox_names[1]),
		                                     .acl = BYTES_LIT("fred\tlrs\t"),
		                                     .partition = BYTES_LIT("default"),
		                                     .messages = 1 } };

	assert_int_equal(submit(s, in).result, STORE_OK);
	assert_int_equal(count_names(s, 1), 3000);
	close_and_verify(&s, "rename");
}

static void a_salvaged_item_has_any_number(void **state)
{
	const struct salvage_item item = { .kind = SALVAGE_FLAGS,
		                           .keywords = names,
		                           .keyword_count = 1000,
		                           .taken_keywords = names,
		                           .taken_count = 64 };
	struct salvage_item again;
	struct buffer b = { 0 };
	struct arena a = { 0 };
	struct fault why;

	salvage_item_write(&b, &item);
	assert_true(salvage_item_read(buffer_bytes(&b), &a, &again, &why));
	assert_true(again.keyword_count == 1000 && again.taken_count == 64 &&
	            bytes_equal(again.keywords[999], names[999]));
	buffer_fini(&b);
	arena_fini(&a);
}

static int set_up(void **state)
{
	static char text[NAMES][24];

	for (size_t i = 0; i < NAMES; i++) {
		(void)snprintf(text[i], sizeof(text[i]), "k%zu", i);
		names[i] = bytes_of(text[i]);
	}
	return make_base(state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(keywords_follow_the_model),
		cmocka_unit_test(a_lower_level_gets_the_old_form),
		cmocka_unit_test(kept_messages_count_only_against_the_slots),
		cmocka_unit_test(a_large_mailbox_waits_for_the_sweep),
		cmocka_unit_test(sets_are_limited_and_freed),
		cmocka_unit_test(a_full_segment_only_delays_a_change),
		cmocka_unit_test(an_inbox_is_renamed_at_the_end_of_a_segment),
		cmocka_unit_test(a_salvaged_item_has_any_number),
	};

	return cmocka_run_group_tests(tests, set_up, drop_base);
}

/* sieve_flags.c - imap4flags (RFC 5232), and mark and unmark of its draft "imapflags". */
#include "arena_grow.h"
#include "chars.h"
#include "imap_flags.h"
#include "sieve_run_private.h"

/* WORD as IMAP spells it; empty: it cannot be set. */
static struct bytes settable_flag(struct bytes word)
{
	uint32_t flag = imap_flag_of(word);

	if (flag != 0)
		return bytes_of(imap_flags_next(&flag));
	if (!chars_are_visible_except(word, "(){%*\"\\]"))
		return BYTES_NONE;
	return word;
}

static void add_flags(struct sieve_state *r, struct buffer *set, struct bytes words, struct bytes except)
{
	struct bytes word;

	sieve_spend(r, words.n / 2);
	while (words_next(&words, &word) && sieve_spend(r, 6 + (set->n + except.n) / 4)) {
		word = settable_flag(word);
		if (word.n == 0 || words_have(buffer_bytes(set), word) || words_have(except, word))
			continue;
		if (set->n > 0)
			buffer_add_u8(set, ' ');
		buffer_add(set, word);
	}
}

/* OLD without REMOVED, and ADDED. */
static struct bytes changed_flags(struct sieve_state *r, struct bytes old, struct bytes added, struct bytes removed)
{
	struct buffer set = { 0 };

	add_flags(r, &set, old, removed);
	add_flags(r, &set, added, BYTES_NONE);
	return sieve_settle(r, &set);
}

static struct bytes valid_flags(struct sieve_state *r, struct bytes words)
{
	return changed_flags(r, words, BYTES_NONE, BYTES_NONE);
}

static struct bytes listed_flags(struct sieve_state *r, const struct sieve_argument *a)
{
	struct sieve_list list = sieve_strings(r, a);
	struct buffer set = { 0 };

	for (size_t i = 0; i < list.count; i++)
		add_flags(r, &set, list.at[i], BYTES_NONE);
	return sieve_settle(r, &set);
}

struct bytes sieve_flags_of(struct sieve_state *r, const struct sieve_node *n, struct bytes otherwise)
{
	return HAS_TAG(n, FLAGS) ? listed_flags(r, sieve_tagged(n, TAG_FLAGS)) : otherwise;
}

static struct bytes *flag_variable(struct sieve_state *r, const struct sieve_node *n, size_t i)
{
	return n->at[0] == NULL ? &r->flags : sieve_variable(r, n->at[0]->strings.at[i]);
}

/* mark and unmark have no argument. */
static struct bytes given_flags(struct sieve_state *r, const struct sieve_node *n)
{
	return n->at[1] == NULL ? BYTES_LIT("\\Flagged") : listed_flags(r, n->at[1]);
}

static bool run_setflag(struct sieve_state *r, const struct sieve_node *n)
{
	*flag_variable(r, n, 0) = given_flags(r, n);
	return true;
}

static bool run_addflag(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes *flags = flag_variable(r, n, 0);

	*flags = changed_flags(r, *flags, given_flags(r, n), BYTES_NONE);
	return true;
}

static bool run_removeflag(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes *flags = flag_variable(r, n, 0);

	*flags = changed_flags(r, *flags, BYTES_NONE, given_flags(r, n));
	return true;
}

/* A key may name several flags. */
static struct sieve_list split_keys(struct sieve_state *r, struct sieve_list keys)
{
	struct bytes word, *all = NULL;
	size_t count = 0, cap = 0;

	for (size_t i = 0; i < keys.count && sieve_spend(r, keys.at[i].n / 4); i++) {
		for (struct bytes rest = keys.at[i]; words_next(&rest, &word) && sieve_reserve(r, 8 * sizeof(word));) {
			all = arena_grow(r->arena, all, count, &cap, sizeof(word));
			all[count++] = word;
		}
	}
	return (struct sieve_list){ all, count };
}

static bool run_hasflag(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_match m = sieve_match_begin(r, n);
	size_t count = n->at[0] == NULL ? 1 : n->at[0]->strings.count;

	if (!HAS_TAG(n, REGEX))
		m.keys = split_keys(r, m.keys);
	for (size_t i = 0; i < count && !m.is_found && sieve_is_ok(r); i++) {
		struct bytes flags = valid_flags(r, *flag_variable(r, n, i)), flag;

		while (words_next(&flags, &flag) && !sieve_match_offer(&m, flag))
			continue;
	}
	return sieve_match_end(&m);
}

const struct sieve_row sieve_flag_rows[] = {
	{ "setflag", SHAPE_COMMAND, EXT(FLAGS), "?vS", 0, 0, run_setflag },
	{ "addflag", SHAPE_COMMAND, EXT(FLAGS), "?vS", 0, 0, run_addflag },
	{ "removeflag", SHAPE_COMMAND, EXT(FLAGS), "?vS", 0, 0, run_removeflag },
	{ "hasflag", SHAPE_TEST, EXT(FLAGS), "?VK", TAGS_MATCH, 0, run_hasflag },
	{ "mark", SHAPE_COMMAND, EXT(FLAGS), "", 0, 0, run_addflag },
	{ "unmark", SHAPE_COMMAND, EXT(FLAGS), "", 0, 0, run_removeflag },
	{ 0 },
};

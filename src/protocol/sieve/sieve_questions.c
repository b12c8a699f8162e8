/* sieve_questions.c - the tests that the host answers: mailboxes and metadata (RFC 5490, 8579, 9042), the environment
 * (RFC 5183), lists (RFC 6134) and duplicate (RFC 7352). */
#include <string.h>
#include <xxhash.h>

#include "arena_grow.h"
#include "sieve_run_private.h"
#include "utf8.h"

#define MEMORIES_MAX 64
#define DUPLICATE_DEFAULT_S (7 * 86400)

/* The host is spared names that nothing can have. */
static bool may_ask(struct sieve_state *r, struct bytes name)
{
	return sieve_spend(r, SIEVE_HOST_STEPS + name.n) && name.n > 0 && utf8_is_printable(name);
}

/* Whether M exists with each of VALUES in its member *SLOT. */
static bool has_mailboxes(struct sieve_state *r, const struct sieve_argument *values, struct sieve_mailbox *m,
                          struct bytes *slot)
{
	struct sieve_list all = sieve_strings(r, values);

	for (size_t i = 0; i < all.count; i++) {
		*slot = all.at[i];
		if (r->in->host->has_mailbox == NULL || !may_ask(r, *slot) || !r->in->host->has_mailbox(r->in->arg, m))
			return false;
	}
	return true;
}

static bool run_mailboxexists(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_mailbox m = { 0 };

	return has_mailboxes(r, n->at[0], &m, &m.name);
}

static bool run_mailboxidexists(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_mailbox m = { 0 };

	return has_mailboxes(r, n->at[0], &m, &m.id);
}

static bool run_specialuse_exists(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_mailbox m = { .name = sieve_string(r, n->at[0]) };

	return (n->at[0] == NULL || may_ask(r, m.name)) && has_mailboxes(r, n->at[1], &m, &m.special_use);
}

/* Tests of a mailbox's metadata have its name as their first argument. */
static bool is_of_mailbox(const struct sieve_node *n)
{
	return n->row->needs == EXT(MBOXMETADATA);
}

static bool ask_metadata(struct sieve_state *r, const struct sieve_node *n, struct bytes name, struct bytes *value_r)
{
	struct bytes mailbox = sieve_string(r, is_of_mailbox(n) ? n->at[0] : NULL);

	return r->in->host->metadata != NULL && (!is_of_mailbox(n) || may_ask(r, mailbox)) && may_ask(r, name) &&
	       r->in->host->metadata(r->in->arg, mailbox, name, value_r) && sieve_reserve(r, value_r->n);
}

static bool run_metadata(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes value;

	return ask_metadata(r, n, sieve_string(r, n->at[is_of_mailbox(n)]), &value) && sieve_match_one(r, n, value);
}

static bool run_metadataexists(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list names = sieve_strings(r, n->at[is_of_mailbox(n)]);
	struct bytes value;
	size_t i = 0;

	while (i < names.count && ask_metadata(r, n, names.at[i], &value))
		i++;
	return i == names.count;
}

static bool run_environment(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes name = sieve_string(r, n->at[0]), value;

	return r->in->host->environment != NULL && may_ask(r, name) &&
	       r->in->host->environment(r->in->arg, name, &value) && sieve_match_one(r, n, value);
}

/* The host hands each list out once. NULL: there is none. */
static const struct sieve_members *find_list(struct sieve_state *r, struct bytes name)
{
	struct sieve_members *known = map_get(&r->lists, name), members = { 0 };
	struct fault why = { 0 };

	if (!sieve_spend(r, 4 + name.n / 8) || known != NULL || r->in->host->list == NULL || !may_ask(r, name))
		return known;
	if (r->in->host->list(r->in->arg, name, &members, &why)) {
		known = arena_alloc(r->arena, sizeof(*known));
		*known = members;
		map_put(&r->lists, name, known);
	} else if (why.kind != FAULT_NONE) {
		sieve_fail(r, why.kind, "the list \"%.*s\": %s", SIEVE_SHOWN(name), why.what);
	}
	return known;
}

struct sieve_members sieve_list_members(struct sieve_state *r, struct bytes name)
{
	const struct sieve_members *members = find_list(r, name);

	if (members != NULL)
		return *members;
	sieve_fail(r, FAULT_CLIENT, "the list \"%.*s\" does not exist", SIEVE_SHOWN(name));
	return (struct sieve_members){ 0 };
}

static bool run_valid_ext_list(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list names = sieve_strings(r, n->at[0]);
	size_t i = 0;

	while (i < names.count && find_list(r, names.at[i]) != NULL)
		i++;
	return i == names.count;
}

/* Keys are stored: a change here or in the pieces makes every user's memory void. */
struct sieve_memory sieve_memory_of(struct sieve_state *r, const struct bytes *pieces, size_t count)
{
	struct sieve_memory m = { 0 };
	struct buffer all = { 0 };
	XXH128_canonical_t hash;

	for (size_t i = 0; i < count; i++)
		buffer_add_bytes32(&all, pieces[i]);
	sieve_spend(r, 20 + all.n / 16);
	XXH128_canonicalFromHash(&hash, XXH3_128bits(all.p, all.n));
	memcpy(m.key, hash.digest, sizeof(m.key));
	buffer_fini(&all);
	return m;
}

bool sieve_recall(struct sieve_state *r, struct sieve_memory *m)
{
	m->was_known = sieve_spend(r, SIEVE_HOST_STEPS) && m->seconds > 0 && r->in->host->remembers != NULL &&
	               r->in->host->remembers(r->in->arg, m->key);
	return m->was_known;
}

void sieve_remember(struct sieve_state *r, const struct sieve_memory *m)
{
	if (m->seconds == 0)
		return;
	for (size_t i = 0; i < r->memory_count; i++) {
		if (memcmp(r->memories[i].key, m->key, sizeof(m->key)) == 0) {
			if (m->seconds > r->memories[i].seconds)
				r->memories[i].seconds = m->seconds;
			return;
		}
	}
	if (r->memory_count == MEMORIES_MAX) {
		sieve_fail(r, FAULT_LIMIT, "more than %d ids are to be remembered", MEMORIES_MAX);
		return;
	}
	r->memories = arena_grow(r->arena, r->memories, r->memory_count, &r->memory_cap, sizeof(*m));
	r->memories[r->memory_count++] = *m;
}

static bool run_duplicate(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes field = HAS_TAG(n, HEADER) ? sieve_tag_string(r, n, TAG_HEADER) : BYTES_LIT("Message-ID");
	struct bytes id = HAS_TAG(n, UNIQUEID) ? sieve_tag_string(r, n, TAG_UNIQUEID) : sieve_first_text(r, field);
	const struct bytes pieces[] = { BYTES_LIT("duplicate"), sieve_tag_string(r, n, TAG_HANDLE), id };
	struct sieve_memory m = sieve_memory_of(r, pieces, SIEVE_COUNT(pieces));

	if (id.n == 0 && !HAS_TAG(n, UNIQUEID))
		return false;
	m.seconds = HAS_TAG(n, SECONDS) ? sieve_tagged(n, TAG_SECONDS)->number : DUPLICATE_DEFAULT_S;
	if (m.seconds > r->in->options->duplicate_max_s)
		m.seconds = r->in->options->duplicate_max_s;
	if (!sieve_recall(r, &m) || HAS_TAG(n, LAST))
		sieve_remember(r, &m);
	return m.was_known;
}

const struct sieve_row sieve_host_rows[] = {
	{ "mailboxexists", SHAPE_TEST, EXT(MAILBOX), "S", 0, 0, run_mailboxexists },
	{ "mailboxidexists", SHAPE_TEST, EXT(MAILBOXID), "S", 0, 0, run_mailboxidexists },
	{ "specialuse_exists", SHAPE_TEST, EXT(SPECIAL_USE), "?sU", 0, 0, run_specialuse_exists },
	{ "metadata", SHAPE_TEST, EXT(MBOXMETADATA), "ssK", TAGS_MATCH, 0, run_metadata },
	{ "metadataexists", SHAPE_TEST, EXT(MBOXMETADATA), "sS", 0, 0, run_metadataexists },
	{ "servermetadata", SHAPE_TEST, EXT(SERVERMETADATA), "sK", TAGS_MATCH, 0, run_metadata },
	{ "servermetadataexists", SHAPE_TEST, EXT(SERVERMETADATA), "S", 0, 0, run_metadataexists },
	{ "environment", SHAPE_TEST, EXT(ENVIRONMENT), "sK", TAGS_MATCH, 0, run_environment },
	{ "valid_ext_list", SHAPE_TEST, EXT(EXTLISTS), "S", 0, 0, run_valid_ext_list },
	{ "duplicate", SHAPE_TEST, EXT(DUPLICATE), "", TAG(HANDLE) | TAG(HEADER) | TAG(UNIQUEID),
	  TAG(SECONDS) | TAG(LAST), run_duplicate },
	{ 0 },
};

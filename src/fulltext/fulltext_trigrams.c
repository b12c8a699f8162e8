/* fulltext_trigrams.c - gives FTS5 the trigrams that its own tokenizer gives, without most of the repeats.
 *
 * The index has no positions, so a trigram counts once in a text, but FTS5 pays for each repeat with a search of its
 * hash table. Only trigrams of ASCII are made here. SQLite's tokenizer gets all others, so that it alone decides what
 * broken UTF-8 means, for the writer as for readers. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fulltext_private.h"

#define SEEN_BITS 13
#define FRESH_MAX 512

typedef int token_fn(void *arg, int flags, const char *token, int n, int start, int end);

struct builtin_trigrams {
	fts5_tokenizer methods;
	void *arg;
};

struct Fts5Tokenizer {
	fts5_tokenizer methods; /* SQLite's */
	Fts5Tokenizer *builtin;
	uint32_t seen[1u << SEEN_BITS]; /* by hash, the last trigram of this text; a collision only costs a repeat */
};

static int create_trigrams(void *arg, const char **options, int count, Fts5Tokenizer **t_r)
{
	const struct builtin_trigrams *b = arg;
	Fts5Tokenizer *builtin;
	int rc = b->methods.xCreate(b->arg, options, count, &builtin);

	if (rc != SQLITE_OK)
		return rc;
	*t_r = must_alloc(sizeof(**t_r));
	(*t_r)->methods = b->methods;
	(*t_r)->builtin = builtin;
	return SQLITE_OK;
}

static void delete_trigrams(Fts5Tokenizer *t)
{
	t->methods.xDelete(t->builtin);
	free(t);
}

static int give_ascii(Fts5Tokenizer *t, void *arg, const char *text, int n, token_fn *give)
{
	const uint8_t *p = (const uint8_t *)text;
	int fresh[FRESH_MAX], rc = SQLITE_OK;

	for (int at = 0; rc == SQLITE_OK && at < n - 2;) {
		int count = 0;

		/* Collected without a branch: a processor cannot predict which trigram is new. */
		for (; at < n - 2 && count < FRESH_MAX; at++) {
			const uint32_t gram = (uint32_t)(p[at] | p[at + 1] << 8 | p[at + 2] << 16);
			uint32_t *seen = &t->seen[gram * 0x9e3779b1u >> (32 - SEEN_BITS)];

			fresh[count] = at;
			count += *seen != gram;
			*seen = gram;
		}
		for (int i = 0; rc == SQLITE_OK && i < count; i++)
			rc = give(arg, 0, text + fresh[i], 3, 0, 0);
	}
	return rc;
}

/* The offset behind the next two ASCII characters in a row, or N. */
static int behind_ascii_pair(const char *text, int at, int n)
{
	for (int run = 0; at < n && run < 2; at++)
		run = (uint8_t)text[at] < 0x80 ? run + 1 : 0;
	return at;
}

/* Pieces of ASCII and other pieces take turns. They overlap by two characters, so each trigram is in one of them. */
static int split_trigrams(Fts5Tokenizer *t, void *arg, int flags, const char *text, int n, token_fn *give)
{
	int rc = SQLITE_OK;

	if (flags != FTS5_TOKENIZE_DOCUMENT)
		return t->methods.xTokenize(t->builtin, arg, flags, text, n, give);
	memset(t->seen, 0, sizeof(t->seen));
	for (int at = 0; rc == SQLITE_OK && at < n;) {
		int from = at < 2 ? 0 : at - 2;

		while (at < n && (uint8_t)text[at] < 0x80)
			at++;
		rc = give_ascii(t, arg, text + from, at - from, give);
		if (rc != SQLITE_OK || at == n)
			break;
		from = at < 2 ? 0 : at - 2;
		at = behind_ascii_pair(text, at, n);
		rc = t->methods.xTokenize(t->builtin, arg, flags, text + from, at - from, give);
	}
	return rc;
}

int fulltext_skip_repeats(sqlite3 *db)
{
	fts5_tokenizer methods = { create_trigrams, delete_trigrams, split_trigrams };
	struct builtin_trigrams *b;
	fts5_api *api = NULL;
	sqlite3_stmt *s;
	int rc = sqlite3_prepare_v2(db, "SELECT fts5(?1)", -1, &s, NULL);

	if (rc != SQLITE_OK)
		return rc;
	(void)sqlite3_bind_pointer(s, 1, &api, "fts5_api_ptr", NULL);
	(void)sqlite3_step(s);
	rc = sqlite3_finalize(s);
	if (api == NULL)
		return rc;
	b = must_alloc(sizeof(*b));
	rc = api->xFindTokenizer(api, "trigram", &b->arg, &b->methods);
	if (rc == SQLITE_OK)
		rc = api->xCreateTokenizer(api, "trigram", b, &methods, free);
	if (rc != SQLITE_OK)
		free(b);
	return rc;
}

/* partition_claim.c - runs compared, and what follows of it. */
#include "partition_claim.h"

static struct bytes take_word(struct bytes *words)
{
	size_t n = bytes_find(*words, ' ');
	struct bytes word = bytes_sub(*words, 0, n);

	*words = n < words->n ? bytes_from(*words, n + 1) : BYTES_NONE;
	return word;
}

struct bytes partition_words_find(struct bytes words, struct bytes member)
{
	while (words.n > 0) {
		struct bytes word = take_word(&words);
		size_t mark = bytes_rfind(word, '=');

		if (mark < word.n && bytes_equal(bytes_sub(word, 0, mark), member))
			return bytes_from(word, mark + 1);
	}
	return BYTES_NONE;
}

static void add_word(struct buffer *to, size_t began, struct bytes member, struct bytes partition)
{
	if (to->n > began)
		buffer_add_u8(to, ' ');
	buffer_add(to, member);
	buffer_add_u8(to, '=');
	buffer_add(to, partition);
}

void partition_words_set(struct buffer *to, struct bytes words, struct bytes member, struct bytes partition)
{
	size_t began = to->n;

	while (words.n > 0) {
		struct bytes word = take_word(&words);
		size_t mark = bytes_rfind(word, '=');

		if (mark < word.n && !bytes_equal(bytes_sub(word, 0, mark), member))
			add_word(to, began, bytes_sub(word, 0, mark), bytes_from(word, mark + 1));
	}
	if (partition.n > 0)
		add_word(to, began, member, partition);
}

struct bytes partition_noted(struct bytes partition)
{
	return bytes_sub(partition, 0, bytes_find(partition, ','));
}

struct run {
	struct bytes id, tokens;
	uint64_t number;
};

static bool read_run(struct bytes partition, struct run *run_r)
{
	size_t first = bytes_find(partition, '.'), last = bytes_rfind(partition, '.');

	if (first >= last)
		return false;
	run_r->id = bytes_sub(partition, 0, first);
	run_r->tokens = bytes_from(partition, last + 1);
	return bytes_to_u64(bytes_sub(partition, first + 1, last - first - 1), UINT64_MAX, &run_r->number);
}

bool partition_is_other(struct bytes noted, struct bytes partition)
{
	return noted.n > 0 && !bytes_equal(bytes_sub(noted, 0, bytes_find(noted, '.')),
	                                   bytes_sub(partition, 0, bytes_find(partition, '.')));
}

static bool has_token(struct bytes tokens, struct bytes token)
{
	while (tokens.n > 0) {
		size_t n = bytes_find(tokens, ',');

		if (bytes_equal(bytes_sub(tokens, 0, n), token))
			return true;
		tokens = n < tokens.n ? bytes_from(tokens, n + 1) : BYTES_NONE;
	}
	return false;
}

/* Whether CLAIMED is what was NOTED, or what came after it. */
static bool goes_on(const struct run *noted, const struct run *claimed)
{
	return bytes_equal(noted->id, claimed->id) &&
	       (claimed->number > noted->number ||
	        (claimed->number == noted->number && has_token(claimed->tokens, noted->tokens)));
}

enum claim_verdict partition_claim_decide(const struct term *now, const struct partition_claim *c, bool *is_old_r)
{
	struct run noted, claimed;

	enum claim_verdict granted;

	*is_old_r = false;
	/* A record that is older than the partition, as after a loss of the directory, does not know which one was the
	 * member's last. What cannot be read is nothing that could be compared. */
	if (c->epoch > now->epoch || !read_run(partition_words_find(now->partitions, c->member), &noted) ||
	    !read_run(c->partition, &claimed) || goes_on(&noted, &claimed))
		return CLAIM_GRANTED;
	granted = bytes_equal(noted.id, claimed.id) ? CLAIM_RENEWS : CLAIM_GRANTED;
	*is_old_r = c->is_old || granted == CLAIM_RENEWS;
	if (!term_has_member(now->in_sync, c->member) || c->replaces)
		return granted;
	if (bytes_equal(now->in_sync, c->member))
		return CLAIM_REFUSED;
	return *is_old_r && c->has_waited ? granted : CLAIM_WAITS;
}

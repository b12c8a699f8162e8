/* partition_run.c - parses and compares the identities of partitions. */
#include "partition_run.h"

bool partition_is_valid(struct bytes partition)
{
	const struct bytes allowed = BYTES_LIT("0123456789abcdef.,");

	for (size_t i = 0; i < partition.n; i++) {
		if (bytes_find(allowed, partition.p[i]) == allowed.n)
			return false;
	}
	return partition.n <= PARTITION_RUN_MAX;
}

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

enum partition_relation partition_relate(struct bytes noted, struct bytes partition)
{
	struct run old, run;

	if (!read_run(noted, &old) || !read_run(partition, &run))
		return PARTITION_UNKNOWN;
	if (!bytes_equal(old.id, run.id))
		return PARTITION_OTHER;
	return run.number > old.number || (run.number == old.number && has_token(run.tokens, old.tokens))
	               ? PARTITION_CURRENT
	               : PARTITION_OLDER;
}

bool partition_is_next_run(struct bytes noted, struct bytes partition)
{
	struct run old, run;

	return read_run(noted, &old) && read_run(partition, &run) && bytes_equal(old.id, run.id) &&
	       run.number == old.number + 1;
}

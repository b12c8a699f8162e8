/* words.c - the first word of a text and what is behind it. */
#include "words.h"

bool words_next(struct bytes *in, struct bytes *word_r)
{
	size_t n = 0;

	*in = bytes_trim(*in);
	while (n < in->n && in->p[n] != ' ' && in->p[n] != '\t')
		n++;
	*word_r = bytes_sub(*in, 0, n);
	*in = bytes_from(*in, n);
	return n > 0;
}

bool words_have(struct bytes list, struct bytes word)
{
	struct bytes w;

	while (words_next(&list, &w)) {
		if (bytes_equal_nocase(w, word))
			return true;
	}
	return false;
}

struct bytes words_before_remark(struct bytes list)
{
	struct bytes rest = list, word;

	while (words_next(&rest, &word)) {
		if (word.p[0] == '#')
			return bytes_trim(bytes_sub(list, 0, (size_t)(word.p - list.p)));
	}
	return list;
}

static bool begins_remark(struct bytes word)
{
	return word.p[0] == '#' || word.p[0] == ';' || word.p[0] == '(' || bytes_starts(word, BYTES_LIT("//"));
}

/* Like words_next(), with commas as further separators. */
static bool next_account(struct bytes *in, struct bytes *name_r)
{
	for (struct bytes rest = *in; words_next(&rest, name_r); rest = *in) {
		const size_t start = (size_t)(name_r->p - in->p), comma = bytes_find(*name_r, ',');

		name_r->n = comma;
		*in = bytes_from(*in, start + comma + 1);
		if (comma > 0)
			return true;
	}
	return false;
}

bool words_of_accounts(struct bytes list, struct buffer *to)
{
	const size_t start = to->n;
	struct bytes name;

	while (next_account(&list, &name)) {
		const size_t mark = bytes_find(name, '#');
		const bool ends_in_mark = mark + 1 == name.n;

		if (begins_remark(name))
			return true;
		buffer_add_str(to, to->n > start ? " " : "");
		buffer_add(to, bytes_sub(name, 0, name.n - ends_in_mark));
		if (mark < name.n)
			return ends_in_mark || next_account(&list, &name);
	}
	return false;
}

/* subaddress.c - finds the delimiters in the local part of an address. */
#include "subaddress.h"

#include <string.h>

/* Other signs have a meaning in the MTA's routing or in configuration files, and '=' in Roost's own addresses. */
#define ALLOWED_DELIMITERS "+-_.~"

static bool is_subaddress_delimiter(struct bytes delimiters, uint8_t c)
{
	return bytes_find(delimiters, c) < delimiters.n;
}

bool subaddress_check_delimiters(struct bytes delimiters, struct fault *why)
{
	for (size_t i = 0; i < delimiters.n; i++) {
		if (!is_subaddress_delimiter(BYTES_LIT(ALLOWED_DELIMITERS), delimiters.p[i]))
			return fault_set(why, FAULT_CLIENT,
			                 "may have only the characters " ALLOWED_DELIMITERS
			                 ", without spaces or commas");
		if (bytes_find(delimiters, delimiters.p[i]) < i)
			return fault_set(why, FAULT_CLIENT, "has the character %c twice", delimiters.p[i]);
	}
	if (!is_subaddress_delimiter(delimiters, '+'))
		return fault_set(why, FAULT_CLIENT, "must include +, which always begins a detail; write +%.*s",
		                 BYTES_FMT(delimiters));
	return true;
}

static struct bytes subaddress_local_part(struct bytes address)
{
	return bytes_sub(address, 0, bytes_rfind(address, '@'));
}

struct bytes subaddress_name(struct bytes address)
{
	const struct bytes local = subaddress_local_part(address);

	return bytes_sub(local, 0, bytes_find(local, '+'));
}

/* The position of the first delimiter in NAME from START on, or NAME's length. */
static size_t next_subaddress_delimiter(struct bytes name, struct bytes delimiters, size_t start)
{
	size_t i = start;

	while (i < name.n && !is_subaddress_delimiter(delimiters, name.p[i]))
		i++;
	return i;
}

struct bytes subaddress_guess_name(struct bytes address, struct bytes delimiters, struct bytes known)
{
	const struct bytes name = subaddress_name(address);

	if (known.n > 0 && bytes_starts_nocase(name, known)) {
		if (known.n == name.n || is_subaddress_delimiter(delimiters, name.p[known.n]))
			return bytes_sub(name, 0, known.n);
	}
	return bytes_sub(name, 0, next_subaddress_delimiter(name, delimiters, 1));
}

struct bytes subaddress_name_before_detail_of(struct bytes address, struct bytes target)
{
	const struct bytes local = subaddress_local_part(address);
	const struct bytes name = subaddress_name(address);
	const struct bytes detail = bytes_from(subaddress_local_part(target), subaddress_name(target).n);

	if (detail.n == 0 || detail.n >= local.n || !bytes_ends(local, bytes_from(detail, 1)))
		return name;
	return bytes_sub(name, 0, local.n - detail.n);
}

struct subaddress_forms subaddress_forms(struct bytes address, struct bytes delimiters, struct arena *a)
{
	const struct bytes name = subaddress_name(address);
	struct subaddress_forms forms = { .at = { address }, .count = 1 };
	size_t positions[SUBADDRESS_MAX_FORMS - 1], count = 0;
	size_t at = next_subaddress_delimiter(name, delimiters, 1);

	while (at < name.n && count < SUBADDRESS_MAX_FORMS - 1) {
		positions[count++] = at;
		at = next_subaddress_delimiter(name, delimiters, at + 1);
	}
	while (count > 0) {
		uint8_t *form = arena_alloc(a, address.n);

		memcpy(form, address.p, address.n);
		form[positions[--count]] = '+';
		forms.at[forms.count++] = bytes_make(form, address.n);
	}
	return forms;
}

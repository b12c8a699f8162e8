/* quantity.c - one table has the units of all sizes and times. */
#include "quantity.h"

#include "words.h"

static const struct quantity_unit {
	enum quantity_kind kind;
	uint64_t factor;
	const char *exact, *of_cyrus;
} quantity_units[] = {
	{ QUANTITY_BYTES, 1, "B byte bytes", "" },
	{ QUANTITY_BYTES, 1ull << 10, "KiB", "K KB" },
	{ QUANTITY_BYTES, 1ull << 20, "MiB", "M MB" },
	{ QUANTITY_BYTES, 1ull << 30, "GiB", "G GB" },
	{ QUANTITY_BYTES, 1ull << 40, "TiB", "" },
	{ QUANTITY_MS, 1, "ms", "" },
	{ QUANTITY_MS, 1000, "s sec second seconds", "" },
	{ QUANTITY_MS, 60 * 1000, "min minute minutes", "m" },
	{ QUANTITY_MS, 3600 * 1000, "h hour hours", "" },
	{ QUANTITY_MS, 86400 * 1000, "d day days", "" },
	{ QUANTITY_MS, 7 * 86400 * 1000, "w week weeks", "" },
};

/* Take the digits, or everything but digits, off the start of *TEXT. */
static struct bytes take_run(struct bytes *text, bool of_digits)
{
	struct bytes run = { text->p, 0 };

	while (run.n < text->n && ascii_is_digit(text->p[run.n]) == of_digits)
		run.n++;
	*text = bytes_from(*text, run.n);
	return bytes_trim(run);
}

/* 0: there is no such unit. */
static uint64_t factor_of_unit(struct bytes name, enum quantity_kind kind, bool allows_cyrus)
{
	for (size_t i = 0; i < sizeof(quantity_units) / sizeof(quantity_units[0]); i++) {
		const struct quantity_unit *u = &quantity_units[i];

		if (u->kind == kind &&
		    (words_have(bytes_of(u->exact), name) || (allows_cyrus && words_have(bytes_of(u->of_cyrus), name))))
			return u->factor;
	}
	return 0;
}

/* BARE: 0 if only exact units count. */
static bool sum_terms(struct bytes text, enum quantity_kind kind, uint64_t bare, uint64_t *sum_r)
{
	bool is_first = true;

	*sum_r = 0;
	do {
		const struct bytes digits = take_run(&text, true), unit = take_run(&text, false);
		/* In 1h30m the letter can only be a minute. */
		const bool allows_cyrus = bare > 0 || (kind == QUANTITY_MS && (!is_first || text.n > 0));
		const uint64_t factor = unit.n == 0 && text.n == 0 ? bare : factor_of_unit(unit, kind, allows_cyrus);
		uint64_t n;

		if (factor == 0 || !bytes_to_u64(digits, (UINT64_MAX - *sum_r) / factor, &n))
			return false;
		*sum_r += n * factor;
		is_first = false;
	} while (text.n > 0);
	return true;
}

bool quantity_parse(struct bytes text, enum quantity_kind kind, uint64_t *value_r)
{
	return sum_terms(text, kind, 0, value_r);
}

bool quantity_parse_cyrus(struct bytes text, enum quantity_kind kind, uint64_t bare, uint64_t *value_r)
{
	return sum_terms(text, kind, bare, value_r);
}

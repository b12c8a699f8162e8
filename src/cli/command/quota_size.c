/* quota_size.c - units are powers of 1024. */
#include "quota_size.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define DIGITS "0123456789"

static const char units[] = "kmgtp";

bool quota_parse_kb(const char *text, uint64_t *kb_r)
{
	const size_t length = strspn(text, DIGITS ".");
	const char *unit = text[length] == '\0' ? NULL : strchr(units, ascii_lower((uint8_t)text[length]));
	const char *rest = text + length + (unit != NULL);
	char *end;
	double kb = strtod(text, &end);

	*kb_r = QUOTA_NONE;
	if (strcasecmp(text, "none") == 0)
		return true;
	if (unit == NULL || end != text + length ||
	    (*rest != '\0' && strcasecmp(rest, "B") != 0 && strcasecmp(rest, "iB") != 0))
		return false;
	kb *= (double)(1ull << 10 * (unit - units));
	if (kb < 1 || kb > (double)(1ull << 52))
		return false;
	*kb_r = (uint64_t)kb;
	return true;
}

bool quota_parse_count(const char *text, uint64_t *count_r)
{
	*count_r = QUOTA_NONE;
	if (strcasecmp(text, "none") == 0)
		return true;
	*count_r = strtoull(text, NULL, 10);
	return text[strspn(text, DIGITS)] == '\0' && *count_r > 0 && *count_r <= INT64_MAX;
}

struct cell quota_size_cell(struct arena *a, uint64_t kb)
{
	double value = (double)kb;
	size_t unit = 0;

	if (kb == QUOTA_NONE)
		return cell_str(NULL);
	for (; value >= 1024 && units[unit + 1] != '\0'; unit++)
		value /= 1024;
	return cell_str(arena_printf(a, "%.*f%c", value == (double)(uint64_t)value ? 0 : 1, value, "KMGTP"[unit]));
}

struct cell quota_number_cell(uint64_t number)
{
	return number == QUOTA_NONE ? cell_str(NULL) : cell_number(number);
}

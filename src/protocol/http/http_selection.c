/* http_selection.c - parses Accept-Encoding (RFC 9110 section 12.5.3) and Range (section 14.2). */
#include "http_selection.h"

static bool is_zero_weight(struct bytes parameter)
{
	for (size_t i = 2; i < parameter.n; i++) {
		if (parameter.p[i] != '0' && parameter.p[i] != '.')
			return false;
	}
	return bytes_starts_nocase(parameter, BYTES_LIT("q="));
}

bool http_accepts_gzip(struct bytes value)
{
	bool accepts_any = false;

	while (value.n > 0) {
		struct bytes item = bytes_cut(&value, ',');
		const struct bytes coding = bytes_trim(bytes_cut(&item, ';'));

		if (bytes_equal_nocase_str(coding, "gzip"))
			return !is_zero_weight(bytes_trim(item));
		if (bytes_equal_str(coding, "*"))
			accepts_any = !is_zero_weight(bytes_trim(item));
	}
	return accepts_any;
}

unsigned http_select_range(struct bytes value, uint64_t size, struct http_range *range_r)
{
	const struct bytes unit = bytes_trim(bytes_cut(&value, '='));
	const size_t dash = bytes_find(value, '-');
	const struct bytes from = bytes_trim(bytes_sub(value, 0, dash)), to = bytes_trim(bytes_from(value, dash + 1));
	uint64_t first = 0, last = UINT64_MAX;

	*range_r = (struct http_range){ 0, size };
	if (!bytes_equal_nocase_str(unit, "bytes") || dash == value.n || from.n + to.n == 0 || size == 0 ||
	    (from.n > 0 && !bytes_to_u64(from, UINT64_MAX, &first)) ||
	    (to.n > 0 && !bytes_to_u64(to, UINT64_MAX, &last)) || last < first)
		return 200;
	if (from.n == 0)
		range_r->start = last < size ? size - last : 0;
	else
		*range_r = (struct http_range){ first < size ? first : size, last < size ? last + 1 : size };
	return range_r->start < size ? 206 : 416;
}

/* complaint_line.c - reads and writes XUNSERVED. */
#include "complaint_line.h"

struct bytes complaint_symptom(bool is_silent)
{
	return is_silent ? BYTES_LIT("silent") : BYTES_LIT("failing");
}

bool complaint_read(const struct mupdate_line *line, struct complaint *c_r)
{
	const struct bytes *a = line->args;

	if (line->count < 4)
		return false;
	*c_r = (struct complaint){ .server = a[0],
		                   .partner = a[2],
		                   .is_silent = bytes_equal(a[3], complaint_symptom(true)) };
	if (line->count >= 6 && bytes_to_u64(a[5], UINT32_MAX, &c_r->frontends))
		c_r->frontend = a[4];
	return bytes_to_u64(a[1], UINT64_MAX, &c_r->epoch);
}

void complaint_write(struct buffer *to, const struct complaint *c)
{
	buffer_add_str(to, "* XUNSERVED");
	mupdate_add_string(to, c->server);
	buffer_addf(to, " \"%llu\"", (unsigned long long)c->epoch);
	mupdate_add_string(to, c->partner);
	mupdate_add_string(to, complaint_symptom(c->is_silent));
	mupdate_add_string(to, c->frontend);
	buffer_addf(to, " \"%llu\"\r\n", (unsigned long long)c->frontends);
}

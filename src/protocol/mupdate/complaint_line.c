/* complaint_line.c - reads and writes XUNSERVED and XVOTE. */
#include "complaint_line.h"

struct bytes complaint_symptom(bool is_silent)
{
	return is_silent ? BYTES_LIT("silent") : BYTES_LIT("failing");
}

const char *complaint_word(const struct complaint *c)
{
	return c->stance == STANCE_COMPLAINS ? "XUNSERVED" : "XVOTE";
}

struct bytes complaint_detail(const struct complaint *c)
{
	if (c->stance == STANCE_COMPLAINS)
		return complaint_symptom(c->is_silent);
	return c->stance == STANCE_ABSTAINS ? BYTES_LIT("abstains") : BYTES_LIT("objects");
}

bool complaint_is_only_of_probes(uint64_t kinds)
{
	return kinds != 0 && (kinds & (COMPLAINT_PROBES(0) - 1)) == 0;
}

bool complaint_read(const struct mupdate_line *line, struct complaint *c_r)
{
	const struct bytes *a = line->args;
	size_t next = COMPLAINT_RELEASED_ARGS;

	if (line->count < next)
		return false;
	*c_r = (struct complaint){ .server = a[0],
		                   .partner = a[2],
		                   .is_silent = bytes_equal(a[3], complaint_symptom(true)) };
	if (bytes_equal_nocase_str(line->word, "XVOTE"))
		c_r->stance = bytes_equal_str(a[3], "abstains") ? STANCE_ABSTAINS : STANCE_OBJECTS;
	if (bytes_equal_str(line->tag, "*")) {
		if (line->count < next + 2 || !bytes_to_u64(a[next + 1], UINT32_MAX, &c_r->frontends))
			return false;
		c_r->frontend = a[next];
		next += 2;
	}
	if (line->count >= next + 2) {
		if (!bytes_to_u64(a[next], UINT64_MAX, &c_r->kinds))
			return false;
		if (!bytes_to_u64(a[next + 1], UINT64_MAX, &c_r->age_ms))
			return false;
	}
	return bytes_to_u64(a[1], UINT64_MAX, &c_r->epoch);
}

void complaint_write(struct buffer *to, const struct complaint *c)
{
	buffer_addf(to, "* %s", complaint_word(c));
	mupdate_add_string(to, c->server);
	buffer_addf(to, " \"%llu\"", (unsigned long long)c->epoch);
	mupdate_add_string(to, c->partner);
	mupdate_add_string(to, complaint_detail(c));
	mupdate_add_string(to, c->frontend);
	buffer_addf(to, " \"%llu\" \"%llu\" \"%llu\"\r\n", (unsigned long long)c->frontends,
	            (unsigned long long)c->kinds, (unsigned long long)c->age_ms);
}

/* readiness.c - a snapshot keeps only the unmet conditions, so that of a ready daemon costs nothing but the reads. */
#include "readiness.h"

#include <assert.h>

#include "json.h"

void readiness_require(struct readiness *r, unsigned gates, const char *name, bool is_met, const char *problem)
{
	assert(gates != 0);
	/* A daemon is never ready before it has started. */
	assert((gates & GATE_START) == 0 || (gates & GATE_READY) != 0);
	if (is_met)
		return;
	assert(r->count < READINESS_MAX_CONDITIONS);
	r->closed |= gates;
	r->unmet[r->count++] = (struct unmet_condition){ gates, name, problem };
}

bool readiness_allows(const struct readiness *r, enum gate gate)
{
	return (r->closed & gate) == 0;
}

const char *readiness_problem(const struct readiness *r, enum gate gate)
{
	const struct unmet_condition *c = r->unmet;

	assert(!readiness_allows(r, gate));
	while ((c->gates & gate) == 0)
		c++;
	return c->problem;
}

bool readiness_check(readiness_fn *list, void *arg, enum gate gate)
{
	struct readiness r = { 0 };

	list(arg, &r);
	return readiness_allows(&r, gate);
}

void readiness_text(const struct readiness *r, struct buffer *to)
{
	for (const struct unmet_condition *c = r->unmet; c < r->unmet + r->count; c++) {
		if ((c->gates & GATE_READY) != 0)
			buffer_addf(to, "%s: %s\n", c->name, c->problem);
	}
}

void readiness_json(const struct readiness *r, struct buffer *to)
{
	json_key_bool(to, "ready", readiness_allows(r, GATE_READY));
	if (readiness_allows(r, GATE_READY))
		return;
	json_key(to, "unmet");
	buffer_add_u8(to, '{');
	for (const struct unmet_condition *c = r->unmet; c < r->unmet + r->count; c++) {
		if ((c->gates & GATE_READY) != 0)
			json_key_string(to, c->name, bytes_of(c->problem));
	}
	buffer_add_u8(to, '}');
}

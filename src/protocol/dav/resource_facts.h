/* resource_facts.h - what is known about an event, a task or a card without reading it again. Pure. */
#ifndef ROOST_PROTOCOL_DAV_RESOURCE_FACTS_H
#define ROOST_PROTOCOL_DAV_RESOURCE_FACTS_H

#include "vobject.h"

/* The numbers are stored. */
enum resource_kind { RESOURCE_EVENT = 1, RESOURCE_TASK, RESOURCE_JOURNAL, RESOURCE_OTHER, RESOURCE_CARD };

enum resource_flag {
	RESOURCE_RECURS = 1 << 0,
	RESOURCE_FLOATS = 1 << 1,     /* it has a date or a time without a zone */
	RESOURCE_IS_PRIVATE = 1 << 2, /* a component has a CLASS other than PUBLIC */
	RESOURCE_HAS_ORGANIZER = 1 << 3,
};

struct resource_facts {
	enum resource_kind kind;
	unsigned flags;
	struct bytes uid; /* its UID property; empty for a card without one */
	/* No instance is outside these times, in whichever zone floating times are read. Seconds since 1970, and
	 * INT64_MIN and INT64_MAX for no bound. They are exact for an event that neither recurs nor floats. */
	int64_t first, last;
};

/* Why a resource or a query is refused. */
struct dav_refusal {
	const char *condition; /* static XML for dav_add_error(), such as "<C:valid-calendar-data/>" */
	struct fault why;
};

#endif

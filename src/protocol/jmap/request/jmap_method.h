/* jmap_method.h - the capabilities and methods that clients can use. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_REQUEST_JMAP_METHOD_H
#define ROOST_PROTOCOL_JMAP_REQUEST_JMAP_METHOD_H

#include "bytes.h"

#define JMAP_URN "urn:ietf:params:jmap:"
#define JMAP_TICKET_CAPABILITY "com:linagora:params:jmap:ws:ticket"

struct jmap_method {
	const char *name;
	const char *capability;
	bool changes;
	bool lacks_account; /* it has no accountId */
};

/* NULL: there is none. */
const struct jmap_method *jmap_method_find(struct bytes name);
/* Whether `using` may have URI. */
bool jmap_is_capability(struct bytes uri);

#endif

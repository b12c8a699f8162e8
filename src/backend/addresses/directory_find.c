/* directory_find.c - the roster has the servers that the directory awaits. */
#include "directory_find.h"

#include <assert.h>

#include "role.h"
#include "roster_query.h"

bool directory_find_is_certain(const struct backend *b, const struct member_directory_request *r)
{
	assert(r->verb == MEMBER_FIND);
	return r->outcome == MUPDATE_OUTCOME_OK &&
	       (r->is_found || !roster_awaits_other_server(b->role->roster, bytes_of(b->server)));
}

bool directory_find_settles(const struct backend *b, const struct member_directory_request *r, bool is_own)
{
	return is_own ? r->outcome == MUPDATE_OUTCOME_OK : directory_find_is_certain(b, r);
}

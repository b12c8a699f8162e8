/* credential.c - the names of the kinds of credentials. */
#include "credential.h"

static const char *const credential_names[] = {
#define ROW(constant, name) name,
	CREDENTIAL_ROWS(ROW)
#undef ROW
};

const char *credential_name(enum credential_kind kind)
{
	return credential_names[kind];
}

bool credential_by_name(struct bytes name, enum credential_kind *kind_r)
{
	for (enum credential_kind kind = 0; kind < CREDENTIAL_KINDS; kind++) {
		if (bytes_equal_str(name, credential_names[kind])) {
			*kind_r = kind;
			return true;
		}
	}
	return false;
}

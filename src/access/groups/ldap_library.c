/* ldap_library.c - see ldap_library.h. The functions of liblber are found through libldap, which depends on it. */
#include "ldap_library.h"

#define LIBLDAP_SYMBOL(name) { #name, &libldap.name },

struct ldap_library libldap;

bool ldap_library_load(struct fault *why)
{
	static const struct library_symbol symbols[] = { LIBLDAP_FUNCTIONS(LIBLDAP_SYMBOL){ 0 } };
	static struct library library = { .file = libldap_file, .package = "libldap", .symbols = symbols };

	return library_load(&library, why);
}

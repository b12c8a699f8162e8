/* fuzz_jmap_session.c - JMAP requests of a user who has mail, and has read the session object. The input is a script.
 */
#include "site/script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	script_run(SCRIPT_MAIL "@@ http $A ...primaryAccounts\nGET /jmap/session\n", bytes_make(data, size), "");
	return 0;
}

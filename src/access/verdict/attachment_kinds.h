/* attachment_kinds.h - the kinds of attachments that a rule can refuse. A kind is the extension of a file name, such as
 * ".iso", or the group EXECUTABLE_KIND. Pure. */
#ifndef ROOST_VERDICT_ATTACHMENT_KINDS_H
#define ROOST_VERDICT_ATTACHMENT_KINDS_H

#include "arena.h"
#include "fault.h"

#define EXECUTABLE_KIND "executables"
/* The files that Windows runs when they are opened, and that people have no usual reason to send. */
#define EXECUTABLE_EXTENSIONS "bat cmd com cpl exe hta jse lnk msi msp pif scr vbe vbs wsf wsh"
#define MAX_EXTENSION_LENGTH 16
/* The filter reports this instead of a list that is too long. It matches every kind, so padding cannot hide a file. */
#define TOO_MANY_EXTENSIONS "*"

/* Whether TEXT names a kind, although perhaps an invalid one, rather than a sender. */
bool attachment_kind_is_meant(struct bytes text);
/* The stored form of TEXT, in A. It accepts "iso", ".iso" and "*.iso" in any letter case. NULL with WHY. */
const char *attachment_kind_parse(struct bytes text, struct arena *a, struct fault *why);
/* The first of EXTENSIONS that is of KIND, or nothing. They have no dots, and are separated by white space. */
struct bytes attachment_kind_find(struct bytes kind, struct bytes extensions);

#endif

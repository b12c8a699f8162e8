/* acl_words.h - the names that operators use for sets of rights, as in Cyrus's cyradm. Pure. */
#ifndef ROOST_NAMES_ACL_WORDS_H
#define ROOST_NAMES_ACL_WORDS_H

#include "acl.h"

/* The text with which a backend refuses SETACL for such a group. */
#define ACL_NO_SUCH_GROUP "there is no such group"

/* The letters for one of the words, else TEXT. Read as letters, "read" would include the right to delete. */
struct bytes acl_letters_of_word(struct bytes text);
/* The word for RIGHTS, with or without the right to annotate; NULL if there is none. */
const char *acl_word_of_rights(acl_rights_t rights);

#endif

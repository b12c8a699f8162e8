/* folder_names.h - resolvers for folders, which have complete names such as "Sales@example.com" or "user/ann/Work". */
#ifndef ROOST_API_FOLDER_NAMES_H
#define ROOST_API_FOLDER_NAMES_H

#include "api.h"

/* clang-format off */
#define INPUT_FOLDER \
	{ "folder", .help = "The folder's complete name, such as `Sales@example.com` or `user/ann/Work@example.com`.", \
	  .resolve = folder_existing, .as = API_OPERAND }
/* clang-format on */

/* A folder that need not exist. */
const char *folder_any(struct api_call *call, const char *text);
/* An existing folder; otherwise 404. */
const char *folder_existing(struct api_call *call, const char *text);
/* The server of a folder that was resolved; empty if the folder does not exist. NULL after api_fail(). */
const char *folder_server(struct api_call *call, const char *name);

#endif

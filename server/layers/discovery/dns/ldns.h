#pragma once

// Without this, ldns defines bool, true and false as macros.
#define HAVE_STDBOOL_H 1
#include <ldns/ldns.h>

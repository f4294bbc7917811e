// The role `node` of the fault cases, for a build with the first version of Quern.

#include "../options.h"

int main(int argc, char** argv) {
  return quern::faults::RunNode(quern::faults::Options(argc, argv));
}

// A node of the shop. A file, QUERN_* variables and flags override its options; --help lists them.

#include <quern/config.h>
#include <quern/http.h>

#include <iostream>

#include "kinds.h"
#include "page.h"  // the build makes it from page.html

int main(int argc, char** argv) {
  using namespace shop;
  quern::ClusterNodeOptions options{.cluster = "shop", .data = "shop-data", .kinds = Kinds()};
  options.http.listen = "8080";
  options.http.expose = {quern::Expose<WalletApi, Deposit, GetStatement>(),
                         quern::Expose<OrderApi, Checkout, GetReceipt>(),
                         quern::Expose<FrontApi, ListProducts, ListOrders>(),
                         quern::ExposeTopics<Changed>(kChanges), quern::ExposeFile("/", kPage)};
  auto node = quern::ClusterNode::Start(quern::Configure(argc, argv, options));
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }

  const std::map<std::string, Offer> offers = {{"coffee", {.cents = 900, .count = 20}},
                                               {"tea", {.cents = 450, .count = 30}},
                                               {"teapot", {.cents = 3500, .count = 3}}};
  for (const auto& [product, offer] : offers) {
    const quern::Status offered = (*node)->Grain<ProductApi>(product).Ask(offer);
    if (!offered.ok()) std::cerr << "cannot offer " << product << ": " << offered << "\n";
  }

  std::cout << "The shop is open at http://" << (*node)->http_address() << std::endl;
  return (*node)->RunUntilSignal().ok() ? 0 : 1;  // until Ctrl-C
}

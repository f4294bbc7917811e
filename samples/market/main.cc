// A node of the shop. A file, QUERN_* variables and flags override its options; --help lists them.

#include <quern/config.h>
#include <quern/http.h>

#include <iostream>

#include "kinds.h"
#include "page.h"  // the build makes it from page.html
#include "provider.h"

// Passes a message to the order that the query names by ?key=.
template <typename Message>
quern::StatusOr<quern::HttpReply> PassToOrder(const quern::HttpCall& call,
                                              quern::Context& context) {
  const auto message = quern::FromJson<Message>(call.body.empty() ? "{}" : call.body);
  if (!message.ok()) return message.status();
  const quern::Status done = context.Grain<market::OrderApi>(call.Parameter("key")).Ask(*message);
  if (!done.ok()) return done;
  return quern::HttpReply{.status = 204};
}

int main(int argc, char** argv) {
  using namespace market;
  quern::ClusterNodeOptions options{.cluster = "market", .data = "market-data"};
  options.http.listen = "8080";
  options.http.expose = {
      quern::Expose<WalletApi, Deposit, GetStatement>(),
      quern::Expose<OrderApi, Checkout, GetReceipt, RequestRefund, Decide>(),
      quern::Expose<RefundApi, quern::AwaitResult>(),
      // The paths of the refund lead to its order, which checks these calls.
      quern::ExposeRoute<OrderApi, RequestRefund>("POST /v1/refund/{key}/RequestRefund"),
      quern::ExposeRoute<OrderApi, Decide>("POST /v1/refund/{key}/Decide"),
      quern::ExposeRoute("POST /v1/refund/RequestRefund", PassToOrder<RequestRefund>),
      quern::ExposeRoute("POST /v1/refund/Decide", PassToOrder<Decide>),
      quern::Expose<FrontApi, ListProducts, ListOrders, ListRefunds>(),
      quern::ExposeTopics<Changed>(kChanges), quern::ExposeFile("/", kPage)};
  std::string url;
  options = quern::Configure(argc, argv, options,
                             {.flags = {{"provider", &url, "The URL that pays refunds"}}});

  Provider provider;
  options.kinds = Kinds(url.empty() ? provider.Start().value() : url);
  if (url.empty()) options.kinds.insert(options.kinds.begin(), quern::FetchWith({.proxy = ""}));
  if (!options.datacenter.empty()) {
    // A workflow needs a home. The other grains live where they are first called.
    options.home = [](const quern::GrainId& id) {
      return id.kind == RefundApi::kKind ? "us-east" : "";
    };
  }
  auto node = quern::ClusterNode::Start(options);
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

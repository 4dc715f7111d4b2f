//! A form or a confirmation that is sent twice takes effect once.

use super::Site;

#[test]
fn a_double_click_acts_once() {
    let site = Site::start(&[]);
    let twice = |page: &super::Visited, fields: &[(&str, &str)]| {
        std::thread::scope(|scope| {
            let clicks = [(); 2].map(|()| scope.spawn(|| super::submit(site.http, page, fields)));
            for result in clicks.map(|click| click.join().unwrap()) {
                assert!(result.status == 200 && result.url.contains("done="), "{}", result.text());
            }
        });
    };
    twice(&site.get("create-topic"), &[("topic", "orders")]);

    let form = site.get("produce?topic=orders");
    twice(&form, &[("value", "first")]);
    twice(&form, &[("value", "edited after going back")]);
    site.ottla(&["produce", "orders"], "third\n");
    assert_eq!(site.ottla(&["consume", "orders"], ""), "first\nedited after going back\nthird\n");

    site.ottla(&["group", "reset-offsets", "g", "--topic", "orders", "--to-earliest", "--execute"], "");
    twice(&site.post("reset-offsets?group=g", &[("to", "shift"), ("value", "1")]), &[]);
    assert_eq!(site.ottla(&["consume", "orders", "--group", "g"], ""), "edited after going back\nthird\n");

    twice(&site.get("delete-topic?topic=orders"), &[]);
}

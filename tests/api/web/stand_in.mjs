// Answers in place of the server, for what one server alone cannot show.

/** `answers`: path → function of the request that returns {status, json}. The API description gets the paths, too. */
export async function standIn(page, answers) {
  await page.route('**/openapi.json', async (route) => {
    const response = await route.fetch();
    const description = await response.json();
    for (const path of Object.keys(answers)) description.paths[path] ??= {};
    await route.fulfill({ response, json: description });
  });
  for (const [path, answer] of Object.entries(answers)) {
    await page.route((url) => url.pathname === path, (route) => route.fulfill(answer(route.request())));
  }
}

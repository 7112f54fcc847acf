import { page } from "../shared/page.ts";

export default page("console");
